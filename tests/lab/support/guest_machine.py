"""Runs the guest image on this machine under QEMU's emulation, as Nova would start it."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import resource
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Generator, Sequence
from pathlib import Path
from typing import Any, TypeVar

from dhcp_server import Server

from fournines.clients.demo.guest import status
from fournines.clients.demo.guest.status import GuestStatus
from fournines.errors import NinesError

TIMEOUT_S = 120.0
"""Seconds for any wait: on shared cores a boot takes ten times as long as on idle ones."""

_Found = TypeVar("_Found")
_METADATA_SERVICE = """\
import sys
from pathlib import Path

folder = Path(sys.argv[0]).parent
method, path, _ = sys.stdin.readline().split()
headers = dict(line.lower().split(": ", 1) for line in iter(lambda: sys.stdin.readline().strip(), ""))
file = folder / path.rpartition("/")[2]
if method == "POST":
    file.write_text(sys.stdin.read(int(headers["content-length"])))
body = file.read_text() if method == "GET" and file.is_file() else ""
code = "200 OK" if file.is_file() else "404 Not Found"
print(f"HTTP/1.0 {code}\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}", end="")
"""


def free_port(kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
    with socket.socket(socket.AF_INET, kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Machine:
    """One QEMU process. `console` collects its serial output."""

    def __init__(
        self, disk: Path, net: str, port: int = 0, ssh_port: int = 0, extra: Sequence[str] = (), bus: str = "blk"
    ) -> None:
        self._port = port
        self.ssh_port = ssh_port
        self._control = f"{disk}.qmp"
        self.console: list[str] = []
        self.started = time.monotonic()
        self._process = subprocess.Popen(
            [
                *("setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64"),
                *("-machine", "pc", "-accel", "tcg,tb-size=256", "-m", "96", "-display", "none"),
                *("-serial", "stdio", "-monitor", "none", "-no-reboot"),
                *("-qmp", f"unix:{disk}.qmp,server=on,wait=off"),
                *("-drive", f"file={disk},format=raw,if=none,id=boot,werror=report"),
                *(("-device", "virtio-scsi-pci") if bus == "scsi" else ()),
                *("-device", f"{'scsi-hd' if bus == 'scsi' else 'virtio-blk-pci'},drive=boot,bootindex=0"),
                *("-netdev", f"{net},id=net", "-device", "virtio-net-pci,netdev=net"),
                *extra,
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
        self.wait_exit()

    def wait_exit(self) -> int:
        """QEMU's exit status, once the guest has powered off or asked for a reset."""
        code = self._process.wait(TIMEOUT_S)
        self._reader.join(10)
        return code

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

    def plug_nic(self, mac: str, network: str) -> None:
        """Hot-plug a NIC on an isolated network of its own, as Nova attaches a port."""
        self._qmp("netdev_add", {"type": "user", "id": "second", "restrict": True, "net": network})
        self._qmp("device_add", {"driver": "virtio-net-pci", "id": "plugged", "netdev": "second", "mac": mac})

    def unplug_nic(self) -> None:
        """Hot-unplug that NIC, and wait until the guest has released it."""
        self._qmp("device_del", {"id": "plugged"}, until="DEVICE_DELETED")
        self._qmp("netdev_del", {"id": "second"})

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
def machine(
    disk: Path, *more: str, net: str = "", relay: Server | None = None, extra: Sequence[str] = (), bus: str = "blk"
) -> Generator[Machine]:
    """Boot that disk from virtio-`bus`, and kill QEMU on exit.

    `more`: options for QEMU's user network, which `net` replaces. `relay`: a server to put between the guest and
    that network. `extra`: arguments for QEMU.
    """
    port, ssh_port = free_port(), free_port()
    forwards = (f"hostfwd=tcp:127.0.0.1:{port}-:80", f"hostfwd=tcp:127.0.0.1:{ssh_port}-:22")
    user_net = ",".join(["user", "restrict=on", *forwards, *more])
    if relay:
        net = f"socket,udp=127.0.0.1:{relay.port},localaddr=127.0.0.1:{free_port(socket.SOCK_DGRAM)}"
        relay.uplink = ("127.0.0.1", free_port(socket.SOCK_DGRAM))
        behind = (
            f"{user_net},id=user",
            f"socket,udp=127.0.0.1:{relay.port},localaddr=127.0.0.1:{relay.uplink[1]},id=relay",
            "hubport,hubid=0,netdev=user,id=to-user",
            "hubport,hubid=0,netdev=relay,id=to-relay",
        )
        extra = (*extra, *(word for netdev in behind for word in ("-netdev", netdev)))
    guest = Machine(disk, net or user_net, port, ssh_port, extra, bus)
    try:
        yield guest
    finally:
        guest.power_loss()


def metadata_service(folder: Path, files: dict[str, str]) -> tuple[str, str]:
    """Options for `machine`: QEMU answers the guest's metadata requests itself, from `folder`.

    A path's last part names the file. A POST writes it.
    """
    folder.mkdir()
    for name, text in {**files, "service.py": _METADATA_SERVICE}.items():
        (folder / name).write_text(text)
    return "net=169.254.169.0/24", f"guestfwd=tcp:169.254.169.254:80-cmd:{sys.executable} -IS {folder}/service.py"


def copy_disk(image: Path, to: Path, size: int | None = None) -> Path:
    """Copy the image to a disk, optionally grown to `size` bytes, as Nova and Cinder do."""
    subprocess.run(["cp", "--sparse=always", image, to], check=True, timeout=60)
    if size:
        os.truncate(to, size)
    return to
