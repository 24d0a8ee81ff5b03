"""The driver of a real host: commands over one multiplexed SSH connection, power through its BMC if it has one."""

from __future__ import annotations

import base64
import hashlib
import shlex
import subprocess
import tempfile
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from fournines.commands import capture
from fournines.hosts import HOST_KEY_FAILED, PowerState, run, timeout_factor
from fournines.hosts.ipmi import Ipmi
from fournines.hosts.redfish import Redfish
from fournines.model.cloud import Ssh as Access
from fournines.state.host_keys import HostKeys

# Drops everything but SSH, so that the fault can be undone at once; traffic bridged for guests still passes. The timer
# that undoes it is armed first. A cut of single networks matches on the host's addresses there.
_CUT = """
systemctl stop fournines-links.timer 2> /dev/null || true
systemd-run --quiet --collect --unit=fournines-links --on-active="$1" nft delete table inet fournines_links
nft -f - <<EOF
add table inet fournines_links
flush table inet fournines_links
table inet fournines_links {
    chain in { type filter hook input priority -400; iif lo accept; tcp dport { $2 } accept; $3 drop; }
    chain out { type filter hook output priority -400; oif lo accept; tcp sport { $2 } accept; $4 drop; }
    chain through { type filter hook forward priority -400; policy $5; }
}
EOF
"""
_RESTORE = """
! command -v nft > /dev/null || ! nft list table inet fournines_links > /dev/null 2>&1 ||
    nft delete table inet fournines_links
systemctl stop fournines-links.timer 2> /dev/null || true
"""
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_CLEAN = f'env -i SSH_CONNECTION="$SSH_CONNECTION" PATH={_PATH} HOME=/root LANG=C.UTF-8'
_SYSTEM_KNOWN_HOSTS = "/etc/ssh/ssh_known_hosts /etc/ssh/ssh_known_hosts2"
# A socket address holds 108 bytes, and ssh first creates the socket under a name that is 17 bytes longer.
_SOCKET_LENGTH = 108 - 17 - 1


def _option(path: Path | str) -> str:
    """Quote a path for an ssh option: ssh splits at spaces and expands %."""
    text = str(path).replace("%", "%%")
    return f'"{text}"' if " " in text else text


@dataclass(frozen=True, slots=True)
class OfferedKey:
    """The host key that a server presented."""

    kind: str
    encoded: str
    verdict: Literal["known", "unknown", "changed"]
    """By the pinned key, or without one by the operator's known_hosts."""

    @property
    def text(self) -> str:
        return f"{self.kind} {self.encoded}"

    @property
    def certificate(self) -> bool:
        return "-cert-" in self.kind

    @property
    def fingerprint(self) -> str:
        digest = hashlib.sha256(base64.b64decode(self.encoded)).digest()
        return f"SHA256:{base64.b64encode(digest).decode().rstrip('=')}"


@dataclass(frozen=True, slots=True)
class SshHost:
    """A host reached over SSH."""

    name: str
    access: Access
    folder: Path
    """Private folder in the cloud's state, for control sockets."""
    addresses: Mapping[str, str] = field(default_factory=dict[str, str], kw_only=True)
    """Network name -> the host's address."""
    multiplexed: bool = field(default=True, kw_only=True)
    """Whether a master process keeps the connection open between commands."""

    @property
    def ssh_ports(self) -> str:
        """The SSH ports as an nftables list. Includes 22, because NAT may translate the port that we connect to."""
        return ", ".join(map(str, sorted({22, self.access.port})))

    @property
    def _socket(self) -> Path | None:
        target = f"{self.access.user}@{self.access.address}:{self.access.port}:{self.access.key}"
        path = self.folder / hashlib.sha256(target.encode()).hexdigest()[:12]
        return path if self.multiplexed and len(str(path)) <= _SOCKET_LENGTH else None

    def _options(self) -> list[str]:
        options = {
            "BatchMode": "yes",
            "ConnectTimeout": str(5 * timeout_factor()),
            "ServerAliveInterval": str(3 * timeout_factor()),
            "ServerAliveCountMax": "3",
            "StrictHostKeyChecking": "yes",
            "UpdateHostKeys": "no",
            "LogLevel": "ERROR",
            **self._known_hosts(),
        }
        if self.access.key:
            options |= {"IdentityFile": _option(self.access.key), "IdentitiesOnly": "yes"}
        if socket := self._socket:
            options |= {"ControlMaster": "auto", "ControlPersist": "60", "ControlPath": _option(socket)}
        return [part for key, value in options.items() for part in ("-o", f"{key}={value}")]

    def _known_hosts(self) -> dict[str, str]:
        """A pinned key is the only one that counts. Without one, the operator's own files do."""
        keys = HostKeys(self.folder.parent)
        if file := keys.file_of(self.name):
            only = {"GlobalKnownHostsFile": "/dev/null", "CheckHostIP": "no"}
            return {"HostKeyAlias": self.name, "UserKnownHostsFile": _option(file), **only}
        # ssh expands no % in this option.
        return {"GlobalKnownHostsFile": f'"{keys.accepted_file}" {_SYSTEM_KNOWN_HOSTS}'}

    def offered_key(self) -> OfferedKey | None:
        """None if the host does not answer. Unless the key is known, the login ends before authentication."""
        with tempfile.NamedTemporaryFile("r", prefix="nines-host-key-") as seen:
            # One connection gives both the key and ssh's verdict on it. The first value of an option counts.
            record = f"""KnownHostsCommand=/bin/sh -c 'echo "$1 $2" >"$0"' {_option(seen.name)} %t %K"""
            argv = ["ssh", "-T", "-o", record, "-o", "ControlPath=none", *self._options(), *self._target()]
            try:
                done = capture(*argv, "--", "true", errors="replace", timeout=30 * timeout_factor())
            except (OSError, subprocess.TimeoutExpired):
                return None
            kind, _, encoded = seen.read().strip().partition(" ")
        if kind in ("", "NONE"):
            return None
        # A wrong user or key is reported by the first command, with its remedy.
        if done.returncode == 0 or "Permission denied (" in done.stderr:
            return OfferedKey(kind, encoded, "known")
        if HOST_KEY_FAILED not in done.stderr:
            return None
        return OfferedKey(kind, encoded, "unknown" if "host key is known for" in done.stderr else "changed")

    def argv(self, command: Sequence[str]) -> list[str]:
        """The ssh command that runs `command` as root (through `sudo -n` for other users) in a clean environment."""
        return self._argv("-T", command)

    def terminal(self, command: Sequence[str]) -> list[str]:
        """Like `argv`, with a terminal allocated."""
        return self._argv("-t", command)

    def _argv(self, terminal: str, command: Sequence[str]) -> list[str]:
        self.folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        become = "" if self.access.user == "root" else "sudo -n -- "
        remote = f"{become}{_CLEAN} {shlex.join(command)}"
        return ["ssh", terminal, *self._options(), *self._target(), "--", remote]

    def _target(self) -> list[str]:
        return ["-p", str(self.access.port), "-l", self.access.user, self.access.address]

    def cut_links(self, healed_after: float, networks: Collection[str] = ()) -> None:
        """Drop all traffic but SSH on these networks, by default on all. A timer on the host undoes that after
        `healed_after` seconds."""
        own = f"{{ {', '.join(self.addresses[name] for name in networks)} }}"
        dropped = (f"ip daddr {own}", f"ip saddr {own}", "accept") if networks else ("", "", "drop")
        run(self, ["sh", "-ec", _CUT, "nines", f"{healed_after:g}", self.ssh_ports, *dropped])

    def restore_links(self) -> None:
        """Idempotent."""
        run(self, ["sh", "-ec", _RESTORE])

    def disconnect(self) -> None:
        """Close the multiplexed connection, if there is one."""
        if (socket := self._socket) and socket.exists():
            capture("ssh", *self._options(), "-O", "exit", *self._target(), timeout=10)


@dataclass(frozen=True, slots=True)
class BmcSshHost(SshHost):
    """An SSH host with a BMC. The power methods raise HostError if the BMC fails."""

    bmc: Redfish | Ipmi

    def power(self) -> PowerState:
        return self.bmc.power()

    def power_on(self) -> None:
        """Power on and return once the BMC reports On, before the boot is complete."""
        self.bmc.power_on()

    def power_off(self) -> None:
        """Force the power off and return once the BMC reports Off."""
        self.bmc.power_off()
        # The next command would fail on the stale multiplexed connection.
        self.disconnect()
