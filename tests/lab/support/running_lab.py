"""The lab under test, and helpers to operate and inspect it."""

from __future__ import annotations

import csv
import json
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fournines import polling
from fournines.deploy.inspect import HostView, inspect
from fournines.errors import NinesError
from fournines.hosts import Fleet, Power, run
from fournines.hosts.fleet import fleet
from fournines.model import Cloud, load
from fournines.services import catalogue
from fournines.state import State

SUPPORT = Path(__file__).parent
REPOSITORY = SUPPORT.parents[2]
NINES = REPOSITORY / ".venv/bin/nines"
NUMBER = 75
"""The second byte of its networks."""


def wait_until(condition: Callable[[], bool], what: str, timeout: float = 120, interval: float = 0.2) -> None:
    """Poll until the condition holds; fail after `timeout` seconds."""
    assert polling.wait_until(condition, timeout, interval), f"timed out after {timeout:g} s waiting for {what}"


def wait_available(find: Callable[[str], Any], id_: str) -> None:
    """Wait until a Cinder volume or backup is available; fail if it enters an error state."""

    def is_available() -> bool:
        status = find(id_).status
        assert not status.startswith("error"), status
        return bool(status == "available")

    wait_until(is_available, f"{id_} to be available")


def error_codes(stderr: str) -> set[str]:
    """The codes on the `code:` line with which a failed `nines` ends."""
    lines = re.findall(r"^code: ([A-Z0-9, -]+)", stderr, re.MULTILINE)
    assert lines, stderr
    return set(lines[-1].replace(",", " ").split())


def status_lines(status: dict[str, Any], code: str) -> list[str]:
    """The texts with that code in the output of `nines status --json`."""
    return [line["text"] for line in status["lines"] if line["code"] == code]


def write_edited(text: str, file: Path, *changes: tuple[str, str]) -> Path:
    """Write the text to the file with these (old, new) replacements. Each `old` must occur."""
    for old, new in changes:
        assert old in text, old
        text = text.replace(old, new)
    file.write_text(text)
    return file


def with_services(text: str, services: str) -> str:
    """The cloud file's text with these lines added under `services:`."""
    if "\nservices:\n" not in text:
        text = text.replace("\nhosts:\n", "\nservices:\n\nhosts:\n")
    return text.replace("\nservices:\n", f"\nservices:\n{services}")


@dataclass(frozen=True)
class RunningLab:
    """A cloud that is operated through the command line, as by an operator."""

    file: Path

    def edited_file(self, folder: Path, *changes: tuple[str, str], services: str = "") -> Path:
        """Write a copy of the cloud file into that folder, with these replacements and added services."""
        text = self.file.read_text()
        text = with_services(text, services) if services else text
        return write_edited(text, folder / "changed.yaml", *changes)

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
        self, *args: str, file: Path | None = None, timeout: float = 600, exits: Sequence[int] = (0,)
    ) -> subprocess.CompletedProcess[str]:
        """Run `nines` on this cloud. Fails the test unless the exit code is in `exits`.

        Its progress is in $TMPDIR/nines-progress-* while it runs, and then in the test's output.
        """
        argv = [NINES, *args, "--cloud", str(file or self.file)]
        with tempfile.NamedTemporaryFile(prefix="nines-progress-") as progress:
            streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": progress}
            print(time.strftime("%T"), "nines", *args)
            try:
                done = subprocess.run(argv, **streams, text=True, timeout=timeout, check=False)
            finally:
                print(errors := Path(progress.name).read_text(), end="", flush=True)
        done.stderr = errors
        assert done.returncode in exits, f"nines {' '.join(args)}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        return done

    def trust(self, file: Path | None = None) -> None:
        """Pin the SSH keys of the new hosts that are on."""
        self.nines("trust", "--yes", file=file, exits=(0, 1))

    def purge(self) -> None:
        """Take the lab down and delete its state, so that no test inherits a rotated vault or a population."""
        self.nines("down", "--yes")
        for name in (self.cloud.name, *self.cloud.regions.values()):
            shutil.rmtree(State(name).folder, ignore_errors=True)

    def wait_healthy(self, within_s: float = 300) -> dict[str, Any]:
        """Wait until the status is ok, and return it. On busy cores Ceph often reports a slow op for a minute."""
        end = time.monotonic() + within_s
        while not (status := self.json("status", exits=(0, 1)))["ok"]:
            assert time.monotonic() < end, status["problems"]
            time.sleep(2)
        return status

    def json(self, *args: str, timeout: float = 600, exits: Sequence[int] = (0,)) -> dict[str, Any]:
        """The output of `nines ... --json`. Fails the test if the command printed an error instead."""
        done = self.nines(*args, "--json", timeout=timeout, exits=exits)
        assert done.stdout, f"nines {' '.join(args)}: exit {done.returncode}\n{done.stderr}"
        return json.loads(done.stdout)

    def vip_holder(self) -> str:
        (name,) = self.json("status", exits=(0, 1))["vip"]["holders"]
        return name

    def on(self, host: str, *command: str, stdin: str = "") -> str:
        """Output of a command on a host. Raises HostError."""
        return run(self.fleet[host], command, stdin=stdin)

    def main_pid(self, host: str, unit: str) -> str:
        """The unit's main pid on that host; "0" if it has none."""
        return self.on(host, "systemctl", "show", "--property=MainPID", "--value", unit).strip()

    def unit_log(self, host: str, unit: str) -> list[str]:
        """The messages in the unit's journal, oldest first."""
        return self.on(host, "journalctl", f"--unit={unit}", "--output=cat", "--quiet").splitlines()

    def haproxy(self, host: str, command: str) -> str:
        """Send a command to the admin socket of that host's API HAProxy, and return the response."""
        script = (
            "import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect('/run/haproxy.sock');"
            " s.sendall(sys.stdin.buffer.read()); print(s.makefile().read())"
        )
        return self.on(host, "python3", "-c", script, stdin=f"{command}\n")

    def servers(self, host: str, backend: str) -> dict[str, dict[str, str]]:
        """Server name -> its row in that HAProxy's statistics."""
        rows = csv.DictReader(self.haproxy(host, "show stat").lstrip("# ").splitlines())
        return {row["svname"]: row for row in rows if row["pxname"] == backend and row["addr"]}

    def power(self, host: str) -> Power:
        driver = self.fleet[host]
        assert isinstance(driver, Power)
        return driver

    def diagnostics(self) -> str:
        """Context for a failure: host uptimes, recent BMC power actions, and the logs of unhealthy services."""
        lines: list[str] = []
        for host in self.cloud.hosts:
            try:
                lines.append(
                    f"{host.name} has been up for {self.on(host.name, 'ps', '-o', 'etime=', '-p', '1').strip()}"
                )
            except NinesError as error:
                lines.append(str(error))
        log = self.state.folder / "lab/bmc.log"
        requests = log.read_text().splitlines() if log.exists() else []
        lines += [line for line in requests if ": POST" in line][-10:]
        for name, host in self.json("status", exits=(0, 1))["hosts"].items():
            for service in (one for one, seen in host["services"].items() if seen["ok"] is False):
                output = self.nines("logs", name, service, "--lines", "40", exits=(0, 1)).stdout
                lines.append(f"{service} of {name}:\n{output}")
        return "\n".join(lines)

    def save_journals(self, folder: Path, since: float) -> None:
        """Write each host's journal from that Unix time on to HOST.log, or the reason why it cannot be read."""
        for host in self.cloud.hosts:
            try:
                text = self.on(host.name, "journalctl", f"--since=@{since:.0f}", "--output=short-iso-precise")
            except NinesError as error:
                text = str(error)
            (folder / f"{host.name}.log").write_text(text)

    def assert_audit_ok(self, within_s: float = 60) -> None:
        """The population matches its manifest. Ports and attachments settle some seconds after an operation."""
        end = time.monotonic() + within_s
        while not (audit := self.json("demo", "--audit", exits=(0, 1)))["ok"]:
            assert time.monotonic() < end, audit["differences"]

    def views(self) -> dict[str, HostView]:
        return dict(inspect(self.cloud, self.fleet))
