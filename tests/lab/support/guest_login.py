"""Logs in to a `guest_machine.Machine` as Tempest does, and makes what Nova gives a guest for that."""

from __future__ import annotations

import json
import re
import socket
import subprocess
from dataclasses import dataclass
from pathlib import Path

from guest_machine import TIMEOUT_S, Machine

from fournines.clients.demo.guest.image import SSH_USER

_PROLOGUE = "set -eu -o pipefail; PATH=$PATH:/sbin:/usr/sbin;"
"""Tempest's default `ssh_shell_prologue`."""
_OPTIONS = (
    "BatchMode=yes",
    "IdentitiesOnly=yes",
    "IdentityAgent=none",
    "StrictHostKeyChecking=no",
    "UserKnownHostsFile=/dev/null",
    "LogLevel=ERROR",
    "ConnectTimeout=60",
    # Paramiko's choice. OpenSSH prefers a post-quantum exchange, which is slow under emulation.
    "KexAlgorithms=curve25519-sha256",
)


@dataclass(frozen=True)
class Login:
    """Each command gets a connection of its own."""

    guest: Machine
    key: Path
    user: str = SSH_USER

    def attempt(self, command: str, *flags: str) -> subprocess.CompletedProcess[str]:
        options = ("-F", "/dev/null", *(f"-o{option}" for option in _OPTIONS), "-i", self.key, *flags)
        argv = ["ssh", *options, "-p", str(self.guest.ssh_port), f"{self.user}@127.0.0.1", f"{_PROLOGUE} {command}"]
        # The input stays open: Dropbear hangs up a terminal at its end.
        stdin, writer = socket.socketpair()
        with stdin, writer:
            return subprocess.run(
                argv, stdin=stdin.fileno(), capture_output=True, text=True, timeout=TIMEOUT_S, check=False
            )

    def run(self, command: str) -> str:
        """The output of a command that must succeed."""
        done = self.attempt(command)
        assert done.returncode == 0, (command, done.stdout, done.stderr, self.guest.console[-10:])
        return done.stdout

    def until(self, command: str, pattern: str) -> str:
        """Repeat the command until its output has that pattern, and return the match."""
        return self.guest.wait(f"{pattern} from {command}", lambda: re.search(pattern, self.attempt(command).stdout))[0]

    def wait(self) -> str:
        """The user's name, once a login succeeds."""
        self.guest.wait_line("nines guest: ready")
        return self.until("whoami", r"\w+")


def key_pair(path: Path, kind: str) -> Path:
    """The private key. The public one has the suffix .pub."""
    subprocess.run(
        ["ssh-keygen", "-q", "-t", kind, "-N", "", "-C", 'a "b" {c}', "-f", path], check=True, timeout=TIMEOUT_S
    )
    return path


def meta_data(uuid: str, hostname: str, key: Path, properties: dict[str, str] | None = None) -> str:
    """meta_data.json, in Nova's order."""
    public = key.with_suffix(".pub").read_text()
    keys = [{"name": "my key", "type": "ssh", "data": public}]
    return json.dumps(
        {"uuid": uuid, "meta": properties or {}, "public_keys": {"my key": public}, "keys": keys, "hostname": hostname}
    )


def config_drive(folder: Path, told: str) -> tuple[str, str]:
    """QEMU's arguments for the drive `config`: an ISO image with that meta_data.json, made with Nova's options."""
    (folder / "openstack/latest").mkdir(parents=True)
    (folder / "openstack/latest/meta_data.json").write_text(told)
    options = ("-ldots", "-allow-lowercase", "-allow-multidot", "-l", "-quiet", "-J", "-r", "-V", "config-2")
    subprocess.run(["genisoimage", "-o", f"{folder}.iso", *options, folder], check=True, timeout=TIMEOUT_S)
    return "-drive", f"file={folder}.iso,format=raw,if=none,id=config,readonly=on"
