"""Ends daemons that hang, so that systemd starts them again: it sees only those that died. Run by liveness.service.

    liveness.py < JSON      unit -> {address, question}, as `cloud.ports.Pulse` has them

One that hangs leaves its socket without an answer, as one does that waits for a core. So it counts at once only while
none of its threads runs, or is about to. One that is busy, and one of whose threads waits for another for ever, has
STUCK seconds to answer. One that does not listen is starting or ending, which is systemd's business.
"""

import json
import re
import socket
import subprocess
import sys
import time
from pathlib import Path

UNITS = Path("/sys/fs/cgroup/system.slice")
LOOK = 0.3
"""Seconds between two questions, and those that an answer may take."""
STILL = 3
"""Questions on end, after a first one, without an answer and without a thread that ran. One may be of the moment that
the host awoke."""
STUCK = 60.0


def silent(address: str, question: str) -> bool:
    """Whether somebody listens there and says nothing within LOOK seconds."""
    local = address.startswith("/")
    host, _, port = address.rpartition(":")
    with socket.socket(socket.AF_UNIX if local else socket.AF_INET) as asked:
        asked.settimeout(LOOK)
        try:
            asked.connect(address if local else (host, int(port)))
            asked.sendall(question.encode())
            asked.recv(4096)
        except BlockingIOError:
            # So many wait for it that the kernel lets in no more.
            time.sleep(LOOK)
            return True
        except OSError as error:
            return isinstance(error, TimeoutError)
    return False


def processes(unit: str) -> list[str]:
    try:
        return (UNITS / unit / "cgroup.procs").read_text().split()
    except OSError:
        return []


def ran(unit: str) -> "int | None":
    """How often its threads have left a core; None: one has a core, waits for one or for the kernel, or it has none."""
    switches = 0
    for pid in processes(unit):
        try:
            threads = [(each / "status").read_text() for each in Path(f"/proc/{pid}/task").iterdir()]
        except OSError:
            # One has just ended.
            return None
        for status in threads:
            if re.search(r"^State:\s+[RD]", status, re.MULTILINE):
                return None
            switches += sum(map(int, re.findall(r"ctxt_switches:\s+(\d+)", status)))
    return switches or None


class Watch:
    """What is known of one unit."""

    def __init__(self, unit: str, address: str, question: str) -> None:
        self.unit, self._address, self._question = unit, address, question
        self._silent_since: float | None = None
        self._ran: int | None = None
        self._still = 0

    def hangs(self) -> bool:
        """Asks once. After a yes it begins anew, with the next daemon."""
        addresses = {self._address.format(pid=pid) for pid in processes(self.unit)}
        if not any(silent(address, self._question) for address in addresses):
            self._silent_since = None
            return False
        if self._silent_since is None:
            self._silent_since, self._ran = time.monotonic(), None
        before, self._ran = self._ran, ran(self.unit)
        self._still = self._still + 1 if before is not None and self._ran == before else 0
        if self._still < STILL and time.monotonic() - self._silent_since < STUCK:
            return False
        self._silent_since = None
        return True


def main() -> None:
    watches = [Watch(unit, **pulse) for unit, pulse in json.load(sys.stdin).items()]
    while True:
        due = time.monotonic() + LOOK
        for watch in watches:
            if watch.hangs():
                print(f"{watch.unit} hangs: it is started again", flush=True)
                subprocess.run(["systemctl", "kill", "--signal=KILL", watch.unit], check=False)
        time.sleep(max(0.0, due - time.monotonic()))


if __name__ == "__main__":
    sys.exit(main())
