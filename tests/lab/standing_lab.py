"""The standing lab, as the tests work it."""

from __future__ import annotations

import csv
import json
import re
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fournines.deploy.inspect import HostView, inspect
from fournines.errors import NinesError
from fournines.hosts import Fleet, Power, run
from fournines.hosts.fleet import fleet
from fournines.model import Cloud, load
from fournines.services import catalogue
from fournines.state import State

REPOSITORY = Path(__file__).parents[2]
NINES = REPOSITORY / ".venv/bin/nines"
NUMBER = 75
"""The second byte of its networks."""


def until(holds: Callable[[], bool], what: str, bound: float = 120) -> None:
    """Look until it holds, and fail after `bound` seconds."""
    end = time.monotonic() + bound
    while not holds():
        assert time.monotonic() < end, f"not within {bound:g} s: {what}"
        time.sleep(0.2)


def error_codes(stderr: str) -> set[str]:
    """The codes on the `code:` line with which a failed `nines` ends."""
    lines = re.findall(r"^code: ([A-Z0-9, -]+)", stderr, re.MULTILINE)
    assert lines, stderr
    return set(lines[-1].replace(",", " ").split())


def status_lines(status: dict[str, Any], code: str) -> list[str]:
    """The texts with that code in the output of `nines status --json`."""
    return [line["text"] for line in status["lines"] if line["code"] == code]


def changed(text: str, file: Path, *changes: tuple[str, str]) -> Path:
    """A cloud file of that text with these parts replaced, each of which it must have."""
    for old, new in changes:
        assert old in text, old
        text = text.replace(old, new)
    file.write_text(text)
    return file


def with_services(text: str, services: str) -> str:
    """A cloud file of that text which names these services too: lines as they stand below `services:`."""
    if "\nservices:\n" not in text:
        text = text.replace("\nhosts:\n", "\nservices:\n\nhosts:\n")
    return text.replace("\nservices:\n", f"\nservices:\n{services}")


@dataclass(frozen=True)
class Standing:
    """The default lab under a name and subnets of its own, worked as an operator would: by the command line."""

    file: Path

    def changed(self, folder: Path, *changes: tuple[str, str], services: str = "") -> Path:
        """A file in that folder of the same cloud, of the same hosts, otherwise declared."""
        text = self.file.read_text()
        text = with_services(text, services) if services else text
        return changed(text, folder / "changed.yaml", *changes)

    @property
    def cloud(self) -> Cloud:
        return load(self.file, catalogue())

    @property
    def state(self) -> State:
        return State(self.cloud.name)

    @property
    def fleet(self) -> Fleet:
        return fleet(self.cloud, self.state)

    def nines(
        self, *words: str, file: Path | None = None, timeout: float = 600, exits: Sequence[int] = (0,)
    ) -> subprocess.CompletedProcess[str]:
        """Run `nines` on this cloud; fails the test on another exit code."""
        done = subprocess.run(
            [NINES, *words, "--cloud", str(file or self.file)],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=timeout,
            check=False,
        )
        assert done.returncode in exits, f"nines {' '.join(words)}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        return done

    def well(self, within_s: float = 300) -> dict[str, Any]:
        """The status, once it is ok. Ceph tells of one slow operation for a minute, on busy cores often."""
        end = time.monotonic() + within_s
        while not (status := self.json("status", exits=(0, 1)))["ok"]:
            assert time.monotonic() < end, status["problems"]
            time.sleep(2)
        return status

    def json(self, *words: str, timeout: float = 600, exits: Sequence[int] = (0,)) -> dict[str, Any]:
        """The one object that `nines ... --json` prints; fails the test where it ended with an error instead."""
        done = self.nines(*words, "--json", timeout=timeout, exits=exits)
        assert done.stdout, f"nines {' '.join(words)}: exit {done.returncode}\n{done.stderr}"
        return json.loads(done.stdout)

    def vip_holder(self) -> str:
        (name,) = self.json("status", exits=(0, 1))["vip"]["holders"]
        return name

    def on(self, host: str, *command: str, stdin: str = "") -> str:
        """Output of a command on a host. Raises HostError."""
        return run(self.fleet[host], command, stdin=stdin)

    def main_process(self, host: str, unit: str) -> str:
        """Its process id there; 0 while it has none."""
        return self.on(host, "systemctl", "show", "--property=MainPID", "--value", unit).strip()

    def balancer(self, host: str, command: str) -> str:
        """What the API's HAProxy of that host answers on its socket."""
        ask = (
            "import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect('/run/haproxy.sock');"
            " s.sendall(sys.stdin.buffer.read()); print(s.makefile().read())"
        )
        return self.on(host, "python3", "-c", ask, stdin=f"{command}\n")

    def servers(self, host: str, backend: str) -> dict[str, dict[str, str]]:
        """Server -> what that HAProxy's statistics say of it."""
        rows = csv.DictReader(self.balancer(host, "show stat").lstrip("# ").splitlines())
        return {row["svname"]: row for row in rows if row["pxname"] == backend and row["addr"]}

    def power(self, host: str) -> Power:
        switched = self.fleet[host]
        assert isinstance(switched, Power)
        return switched

    def scene(self) -> str:
        """What may tell why the lab is not as it was left: how long each host is on, whom its BMC switched, and the
        last lines of what is not healthy."""
        lines: list[str] = []
        for host in self.cloud.hosts:
            try:
                lines.append(f"{host.name} is on for {self.on(host.name, 'ps', '-o', 'etime=', '-p', '1').strip()}")
            except NinesError as error:
                lines.append(str(error))
        log = self.state.folder / "lab/bmc.log"
        told = log.read_text().splitlines() if log.exists() else []
        lines += [line for line in told if ": POST" in line][-10:]
        for name, host in self.json("status", exits=(0, 1))["hosts"].items():
            for service in (one for one, seen in host["services"].items() if seen["ok"] is False):
                said = self.nines("logs", name, service, "--lines", "40", exits=(0, 1)).stdout
                lines.append(f"{service} of {name}:\n{said}")
        return "\n".join(lines)

    def views(self) -> dict[str, HostView]:
        return dict(inspect(self.cloud, self.fleet))
