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
    """The words that the far shell makes of it, without the cleaning of its environment."""
    words = shlex.split(argv[-1])
    start = words.index("LANG=C.UTF-8") + 1
    return words[start:]


@given(st.lists(st.text(st.characters(exclude_characters="\0", exclude_categories=["Cs"])), min_size=1))
def test_the_far_shell_sees_the_very_words(command: list[str]) -> None:
    assert remote(SshHost("c1", Ssh("192.0.2.11", 22, "root", None), Path("/tmp")).argv(command)) == command


def test_options_never_ask_and_never_hang(tmp_path: Path) -> None:
    argv = host(tmp_path, key="/keys/my key").argv(["true"])
    options = dict(argv[i + 1].split("=", 1) for i, word in enumerate(argv) if word == "-o")
    assert options["BatchMode"] == "yes"
    assert options["ConnectTimeout"] == "5"
    assert options["StrictHostKeyChecking"] == "accept-new"
    assert options["UserKnownHostsFile"] == str(tmp_path / "known_hosts")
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


class Here(SshHost):
    """One whose commands run on this machine, where `nft` and those who arm it are scripts that say what they hear."""

    def argv(self, command: Sequence[str]) -> list[str]:
        for name, does in (("nft", "cat"), ("systemctl", "true"), ("systemd-run", "true")):
            (self.folder / name).write_text(
                f'#!/bin/sh\necho {name} "$@" >> {self.folder}/told\n{does} >> {self.folder}/told\n'
            )
            (self.folder / name).chmod(0o755)
        return ["env", f"PATH={self.folder}:/usr/bin:/bin", *command]


def test_its_links_are_cut_but_for_the_way_in(tmp_path: Path) -> None:
    one = Here("c1", Ssh("192.0.2.11", 2222, "root", None), tmp_path, addresses={"management": "10.0.0.11"})
    named("host-isolate").inject([one])
    armed, rules = (tmp_path / "told").read_text().split("nft -f -")
    assert "--on-active=300 nft delete table" in armed
    assert rules.count("dport { 22, 2222 } accept;  drop;") == rules.count("sport { 22, 2222 } accept;  drop;") == 1
    (tmp_path / "told").unlink()
    named("compute-isolate").inject([one])
    rules = (tmp_path / "told").read_text()
    assert "accept; ip daddr { 10.0.0.11 } drop;" in rules
    assert "accept; ip saddr { 10.0.0.11 } drop;" in rules
    assert "forward priority -400; policy accept" in rules
    (tmp_path / "told").unlink()
    named("deaf").inject([one])
    assert "tcp dport { 22, 2222 } accept" in (tmp_path / "told").read_text()
