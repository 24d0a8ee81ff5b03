"""Kills hung daemons, so that systemd restarts them. Run by liveness.service.

    liveness.py < JSON      unit -> {address, question}; see `fournines.model.ports.LivenessProbe`

A hung daemon does not respond on its socket, but neither does one that waits for the CPU. So a daemon is killed quickly
only if none of its threads runs or is runnable. One that is busy, or only partly deadlocked, gets STUCK_S to respond.
One that does not listen is starting or stopping, and is left to systemd.
"""

import json
import os
import re
import socket
import subprocess
import sys
import time
from pathlib import Path

UNITS = Path("/sys/fs/cgroup/system.slice")
INTERVAL_S = float(os.environ.get("LIVENESS_INTERVAL", "0.3"))
"""Interval and timeout of a probe."""
IDLE_PROBES = 3
"""Consecutive unanswered probes, after the first, during which no thread ran. More than one, because a single probe can
coincide with the host resuming from a pause."""
STUCK_S = 60.0


def unresponsive(address: str, question: str) -> bool:
    """Whether the address is listening but does not respond within INTERVAL_S."""
    local = address.startswith("/")
    host, _, port = address.rpartition(":")
    with socket.socket(socket.AF_UNIX if local else socket.AF_INET) as connection:
        connection.settimeout(INTERVAL_S)
        try:
            connection.connect(address if local else (host, int(port)))
            connection.sendall(question.encode())
            connection.recv(4096)
        except BlockingIOError:
            # The listen backlog is full.
            time.sleep(INTERVAL_S)
            return True
        except OSError as error:
            return isinstance(error, TimeoutError)
    return False


def processes(unit: str) -> list[str]:
    try:
        with open(f"{UNITS}/{unit}/cgroup.procs", "rb", buffering=0) as file:
            return file.readall().decode().split()
    except OSError:
        return []


def context_switches(unit: str) -> "int | None":
    """Context switches of all the unit's threads. None if it has no threads, or one is in state R or D."""
    switches = 0
    for pid in processes(unit):
        try:
            threads = [(each / "status").read_text() for each in Path(f"/proc/{pid}/task").iterdir()]
        except OSError:
            # A thread has just exited.
            return None
        for status in threads:
            if re.search(r"^State:\s+[RD]", status, re.MULTILINE):
                return None
            switches += sum(map(int, re.findall(r"ctxt_switches:\s+(\d+)", status)))
    return switches or None


class Watch:
    """Hang detection for one unit."""

    def __init__(self, unit: str, address: str, question: str) -> None:
        self.unit, self._address, self._question = unit, address, question
        self._unresponsive_since: float | None = None
        self._switches: int | None = None
        self._idle_probes = 0

    def hangs(self) -> bool:
        """Probe once. Returning True resets the state for the restarted daemon."""
        addresses = {self._address.format(pid=pid) for pid in processes(self.unit)}
        if not any(unresponsive(address, self._question) for address in addresses):
            self._unresponsive_since = None
            return False
        if self._unresponsive_since is None:
            self._unresponsive_since, self._switches = time.monotonic(), None
        before, self._switches = self._switches, context_switches(self.unit)
        self._idle_probes = self._idle_probes + 1 if before is not None and self._switches == before else 0
        if self._idle_probes < IDLE_PROBES and time.monotonic() - self._unresponsive_since < STUCK_S:
            return False
        self._unresponsive_since = None
        return True


def main() -> None:
    watches = [Watch(unit, **pulse) for unit, pulse in json.load(sys.stdin).items()]
    while True:
        due = time.monotonic() + INTERVAL_S
        for watch in watches:
            if watch.hangs():
                print(f"{watch.unit} is hung: restarting it", flush=True)
                subprocess.run(["systemctl", "kill", "--signal=KILL", watch.unit], check=False)
        time.sleep(max(0.0, due - time.monotonic()))


if __name__ == "__main__":
    sys.exit(main())
