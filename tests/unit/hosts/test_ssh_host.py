from __future__ import annotations

import shlex
from collections.abc import Sequence
from pathlib import Path

from hypothesis import given
from hypothesis import strategies as st

from fournines.drills.faults import named
from fournines.hosts.ssh import SshHost
from fournines.model.cloud import Ssh


def host(folder: Path, user: str = "root", key: str | None = None) -> SshHost:
    return SshHost("c1", Ssh("192.0.2.11", 2222, user, key), folder)


def remote(argv: list[str]) -> list[str]:
    """The arguments that the remote shell sees, without the `env -i` prefix."""
    words = shlex.split(argv[-1])
    start = words.index("LANG=C.UTF-8") + 1
    return words[start:]


@given(st.lists(st.text(st.characters(exclude_characters="\0", exclude_categories=["Cs"])), min_size=1))
def test_the_remote_shell_sees_the_exact_arguments(command: list[str]) -> None:
    assert remote(SshHost("c1", Ssh("192.0.2.11", 22, "root", None), Path("/tmp")).argv(command)) == command


def test_ssh_never_prompts_or_hangs(tmp_path: Path) -> None:
    argv = host(tmp_path, key="/keys/my key").argv(["true"])
    options = dict(argv[i + 1].split("=", 1) for i, word in enumerate(argv) if word == "-o")
    assert options["BatchMode"] == "yes"
    assert options["ConnectTimeout"] == "5"
    assert options["StrictHostKeyChecking"] == "yes"
    assert options["IdentityFile"] == '"/keys/my key"'
    assert argv[argv.index("-p") : argv.index("--")] == ["-p", "2222", "-l", "root", "192.0.2.11"]


def test_users_other_than_root_become_root_without_a_password(tmp_path: Path) -> None:
    words = shlex.split(host(tmp_path, user="debian").argv(["id"])[-1])
    assert words[:3] == ["sudo", "-n", "--"]
    assert shlex.split(host(tmp_path).argv(["id"])[-1])[0] == "env"


def test_the_control_socket_is_left_out_where_its_path_would_not_fit(tmp_path: Path) -> None:
    short = Path("/tmp/s")
    assert any(word.startswith("ControlPath=/tmp/s/") for word in host(short).argv(["true"]))
    deep = tmp_path / ("d" * 90)
    assert not any(word.startswith("Control") for word in host(deep).argv(["true"]))


def test_sockets_of_different_logins_differ() -> None:
    def path(one: SshHost) -> str:
        return next(word for word in one.argv(["true"]) if word.startswith("ControlPath="))

    folder = Path("/tmp/s")
    assert path(host(folder)) != path(host(folder, user="debian"))
    assert path(host(folder)) == path(host(folder))


class StubbedHost(SshHost):
    """Runs commands on this machine, with stubs for nft, systemctl and systemd-run that log their input."""

    def argv(self, command: Sequence[str]) -> list[str]:
        for name, does in (("nft", "cat"), ("systemctl", "true"), ("systemd-run", "true")):
            (self.folder / name).write_text(
                f'#!/bin/sh\necho {name} "$@" >> {self.folder}/calls\n{does} >> {self.folder}/calls\n'
            )
            (self.folder / name).chmod(0o755)
        return ["env", f"PATH={self.folder}:/usr/bin:/bin", *command]


def test_cutting_links_leaves_ssh_open(tmp_path: Path) -> None:
    one = StubbedHost("c1", Ssh("192.0.2.11", 2222, "root", None), tmp_path, addresses={"management": "10.0.0.11"})
    named("host-isolate").inject([one])
    armed, rules = (tmp_path / "calls").read_text().split("nft -f -")
    assert "--on-active=300 nft delete table" in armed
    assert rules.count("dport { 22, 2222 } accept;  drop;") == rules.count("sport { 22, 2222 } accept;  drop;") == 1
    (tmp_path / "calls").unlink()
    named("compute-isolate").inject([one])
    rules = (tmp_path / "calls").read_text()
    assert "accept; ip daddr { 10.0.0.11 } drop;" in rules
    assert "accept; ip saddr { 10.0.0.11 } drop;" in rules
    assert "forward priority -400; policy accept" in rules
    (tmp_path / "calls").unlink()
    named("deaf").inject([one])
    assert "tcp dport { 22, 2222 } accept" in (tmp_path / "calls").read_text()
