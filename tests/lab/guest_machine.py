"""Runs the guest image on this machine under QEMU's emulation, as Nova would start it."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import resource
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Generator
from pathlib import Path
from typing import Any, TypeVar

from fournines.clients.demo.guest import status
from fournines.clients.demo.guest.status import GuestStatus
from fournines.errors import NinesError

TIMEOUT_S = 120.0
"""Seconds for any wait: on shared cores a boot takes ten times as long as on idle ones."""

_Found = TypeVar("_Found")


def free_port(kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
    with socket.socket(socket.AF_INET, kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Machine:
    """One QEMU process. `console` collects its serial output."""

    def __init__(self, disk: Path, net: str, port: int = 0) -> None:
        self._port = port
        self._control = f"{disk}.qmp"
        self.console: list[str] = []
        self.started = time.monotonic()
        self._process = subprocess.Popen(
            [
                *("setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64"),
                *("-machine", "pc", "-accel", "tcg,tb-size=256", "-m", "96", "-display", "none"),
                *("-serial", "stdio", "-monitor", "none", "-no-reboot"),
                *("-qmp", f"unix:{disk}.qmp,server=on,wait=off"),
                *("-drive", f"file={disk},format=raw,if=virtio,werror=report"),
                *("-netdev", f"{net},id=net", "-device", "virtio-net-pci,netdev=net"),
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            # Python ignores SIGXFSZ, and QEMU must inherit that for `fail_writes`.
            restore_signals=False,
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        for line in self._process.stdout or ():
            self.console.append(line.rstrip())

    def power_loss(self) -> None:
        """Kill QEMU. Idempotent."""
        self._process.kill()
        self._process.wait()
        self._reader.join(10)

    def power_button(self) -> None:
        """Press the ACPI power button, as Nova does, and wait until the guest has powered off."""
        self._qmp("system_powerdown", {})
        self._process.wait(TIMEOUT_S)
        self._reader.join(10)

    def fail_writes(self) -> None:
        """Make every further disk write fail, by a file size limit of 0."""
        resource.prlimit(self._process.pid, resource.RLIMIT_FSIZE, (0, 0))

    def plug(self, disk: Path, serial: str) -> None:
        """Hot-plug a disk, as Nova attaches a volume."""
        file = {"driver": "file", "filename": str(disk)}
        self._qmp("blockdev-add", {"driver": "raw", "node-name": "plugged", "file": file})
        self._qmp("device_add", {"driver": "virtio-blk-pci", "id": "plugged", "drive": "plugged", "serial": serial})

    def unplug(self) -> None:
        """Hot-unplug that disk, and wait until the guest has released it."""
        self._qmp("device_del", {"id": "plugged"}, until="DEVICE_DELETED")
        self._qmp("blockdev-del", {"node-name": "plugged"})

    def _qmp(self, command: str, arguments: dict[str, Any], until: str = "") -> None:
        """Run a QMP command. Waits for its response, and for the plugged device's event `until` if given."""
        with socket.socket(socket.AF_UNIX) as control:
            control.settimeout(TIMEOUT_S)
            control.connect(self._control)
            with control.makefile("rw") as lines:
                messages = (json.loads(line) for line in lines)
                next(messages)  # the greeting
                events: list[dict[str, Any]] = []
                for execute, parameters in (("qmp_capabilities", {}), (command, arguments)):
                    lines.write(json.dumps({"execute": execute, "arguments": parameters}) + "\n")
                    lines.flush()
                    while "event" in (response := next(messages)):
                        events.append(response)
                    assert "return" in response, response
                while until and not any(
                    each["event"] == until and each["data"].get("device") == "plugged" for each in events
                ):
                    events.append(next(messages))

    def get(self, path: str = "/", timeout: float = 10) -> tuple[int, str]:
        """The HTTP status and body. Raises OSError or HTTPException if there is no response."""
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=timeout)
        with contextlib.closing(connection):
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def status(self) -> GuestStatus:
        code, body = self.get()
        assert code == 200, body
        return status.parse(body)

    def wait(self, what: str, poll: Callable[[], _Found | None]) -> _Found:
        """Poll until `poll` returns something other than None. Connection errors are retried."""
        last: object = None
        end = time.monotonic() + TIMEOUT_S
        while time.monotonic() < end:
            try:
                if (found := poll()) is not None:
                    return found
            except (OSError, http.client.HTTPException, NinesError) as error:
                last = error
            assert self._process.poll() is None, f"QEMU exited: {self.console[-5:]}"
            time.sleep(0.1)
        raise AssertionError(
            f"timed out after {TIMEOUT_S:g} s waiting for {what}; {last!r}; console:\n" + "\n".join(self.console[-30:])
        )

    def wait_status(self, what: str, condition: Callable[[GuestStatus], bool]) -> GuestStatus:
        def poll() -> GuestStatus | None:
            seen = self.status()
            return seen if condition(seen) else None

        return self.wait(what, poll)

    def wait_line(self, part: str) -> str:
        return self.wait(part, lambda: next((line for line in self.console if part in line), None))


@contextlib.contextmanager
def machine(disk: Path, *more: str, net: str = "") -> Generator[Machine]:
    """Boot that disk, and kill QEMU on exit. `more`: options for QEMU's user network, which `net` replaces."""
    port = free_port()
    user_net = ",".join(["user", "restrict=on", f"hostfwd=tcp:127.0.0.1:{port}-:80", *more])
    guest = Machine(disk, net or user_net, port)
    try:
        yield guest
    finally:
        guest.power_loss()


def copy_disk(image: Path, to: Path, size: int | None = None) -> Path:
    """Copy the image to a disk, optionally grown to `size` bytes, as Nova and Cinder do."""
    subprocess.run(["cp", "--sparse=always", image, to], check=True, timeout=60)
    if size:
        os.truncate(to, size)
    return to
