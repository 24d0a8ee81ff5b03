"""Reports a compute host's guests, and holds back nova-compute until instance HA has admitted the host.

    compute_agent.py serve     listens on port 9201; run by compute-agent.service
    compute_agent.py wait      returns when the host is admitted; run before nova-compute

The HTTP interface:

    GET /          JSON, see `Report`
    HEAD /         204, for this host's `liveness.py`
    POST /admit    {"boot": ..., "guests": [...], "proof": ...}: 204, or 403 if the HMAC is wrong or for another boot.
                   Admission lasts for one boot; its marker is in /run. `guests` are the ids that Nova has on this host.
                   The instance folders of all others are removed unless they contain a disk: Nova leaves them behind
                   after an evacuation, and then cannot migrate those guests back.
    POST /end      the same body: destroys and undefines these guests, left here by an interrupted evacuation.

A fenced host must not start its guests while they are being started elsewhere. Only `instance_ha.py` knows whether
that is the case.
"""

from __future__ import annotations

import hmac
import http.server
import importlib
import json
import os
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from fournines.services.onhost.uptime import uptime

CONFIG = Path("/etc/fournines/compute-agent.json")
ADMITTED = Path("/run/fournines-admitted")
BOOT = Path("/proc/sys/kernel/random/boot_id")
PROC = Path("/proc")
STARTED = PROC / "1/stat"
INSTANCES = Path("/var/lib/nova/instances")
UUID = "-".join("[0-9a-f]" * length for length in (8, 4, 4, 4, 12))
LINKS, TAP, UP = Path("/sys/class/net"), "tap????????-??", 1
DISPOSABLE = frozenset({"console.log", "disk.info", "libvirt.xml", "unrescue.xml"})
MAX_BODY = 1 << 20
PORT = 9201


@dataclass(frozen=True)
class Report:
    """The agent's response.

    boot       differs after each boot of the host
    admitted   whether this boot may run guests
    running    ids of the guests that have a QEMU process here, in any state
    crashed    ids of the guests whose process exited without a shutdown or destroy request, or that KVM gave up on
    off        ids of all inactive libvirt domains
    nova       uptime of nova-compute in seconds; None if it is not running
    uptime     seconds since the host booted
    """

    boot: str
    admitted: bool
    running: list[str]
    crashed: list[str]
    off: list[str]
    nova: float | None
    uptime: float = field(default_factory=uptime)


def boot_id() -> str:
    """Includes the start time of PID 1, because a lab's hosts share one kernel and its boot id."""
    began = STARTED.read_text(encoding="utf-8").rpartition(")")[2].split()[19]
    return f"{BOOT.read_text(encoding='utf-8').strip()}-{began}"


def proof(secret: str, boot: str, guests: Iterable[str], verb: str = "admit") -> str:
    """The HMAC that authenticates a command. Must match `proof` in `instance_ha_hosts.py`."""
    return hmac.new(secret.encode(), " ".join([verb, boot, *guests]).encode(), "sha256").hexdigest()


def sweep(folder: Path, guests: Iterable[str]) -> list[str]:
    """Remove the instance folders of all but `guests`, if they contain only logs and metadata. Returns their ids."""
    kept, removed = set(guests), list[str]()
    for each in sorted(folder.glob(UUID)):
        if each.name in kept or not each.is_dir() or not DISPOSABLE.issuperset(os.listdir(each)):
            continue
        shutil.rmtree(each)
        removed.append(each.name)
    return removed


def guests(processes: Iterable[list[str]]) -> list[str]:
    """Ids of the guests among these command lines, sorted."""
    found: list[str] = []
    for words in processes:
        if words and "qemu" in words[0].rpartition("/")[2] and "-uuid" in words[:-1]:
            found.append(words[words.index("-uuid") + 1])
    return sorted(found)


def processes(proc: Path = PROC) -> dict[Path, list[str]]:
    """Each process's folder in /proc -> its command line."""
    found: dict[Path, list[str]] = {}
    for folder in proc.glob("[0-9]*"):
        # The process may have exited.
        with suppress(OSError):
            text = (folder / "cmdline").read_bytes().decode(errors="replace")
            found[folder] = text.rstrip("\0").split("\0")
    return found


def nova_age(found: Mapping[Path, list[str]], proc: Path = PROC) -> float | None:
    """Uptime of nova-compute in seconds: that of its oldest process, as the others are its children."""
    began: list[float] = []
    for folder, words in found.items():
        if any(word.rpartition("/")[2] == "nova-compute" for word in words[:2]):
            with suppress(OSError):
                ticks = (folder / "stat").read_text(encoding="utf-8").rpartition(")")[2].split()[19]
                began.append(int(ticks) / os.sysconf("SC_CLK_TCK"))
    up = float((proc / "uptime").read_text(encoding="ascii").split()[0])
    return up - min(began) if began else None


def destroy(guest: str) -> None:
    """Destroy and undefine the libvirt domain. The guest's disk is in Ceph and is not affected."""
    kept = ("--managed-save", "--snapshots-metadata", "--checkpoints-metadata", "--nvram")
    for command in (["destroy", guest], ["undefine", guest, *kept]):
        # Either may fail: the domain may be inactive or transient.
        with suppress(subprocess.TimeoutExpired):
            subprocess.run(["virsh", "-q", *command], check=False, timeout=20)


def kvm_failed(guest: str) -> bool:
    """Whether QEMU has paused the guest after a KVM internal error, from which only a reset recovers.

    libvirt has no reason for that pause, and Nova keeps the guest ACTIVE.
    """
    argv = ["virsh", "-q", "qemu-monitor-command", guest, '{"execute": "query-status"}']
    with suppress(OSError, subprocess.SubprocessError, ValueError, KeyError):
        done = subprocess.run(argv, capture_output=True, check=True, timeout=20)
        return json.loads(done.stdout)["return"]["status"] == "internal-error"
    return False


def _in_state(domains: Iterable[Any], state: int, reason: int) -> list[str]:
    return [domain.UUIDString() for domain in domains if tuple(domain.state()) == (state, reason)]


class Crashes:
    """Caches the ids of crashed and of all inactive domains. libvirt is polled in a thread because it can hang while
    the guests are healthy, and a host whose agent does not respond is fenced."""

    def __init__(self) -> None:
        self.found: list[str] = []
        self.off: list[str] = []

    def follow(self) -> None:
        # Only available to Debian's system Python.
        libvirt: Any = importlib.import_module("libvirt")
        connection: Any = None
        while True:
            try:
                connection = connection or libvirt.openReadOnly("qemu:///system")
                domains = connection.listAllDomains(libvirt.VIR_CONNECT_LIST_DOMAINS_INACTIVE)
                ended = _in_state(domains, libvirt.VIR_DOMAIN_SHUTOFF, libvirt.VIR_DOMAIN_SHUTOFF_CRASHED)
                paused = connection.listAllDomains(libvirt.VIR_CONNECT_LIST_DOMAINS_PAUSED)
                unexplained = _in_state(paused, libvirt.VIR_DOMAIN_PAUSED, libvirt.VIR_DOMAIN_PAUSED_UNKNOWN)
                self.found = sorted([*ended, *filter(kvm_failed, unexplained)])
                self.off = sorted(domain.UUIDString() for domain in domains)
            except libvirt.libvirtError:
                connection, self.found, self.off = None, [], []
            time.sleep(1)


def bring_up_taps(links: Path = LINKS) -> list[str]:
    """Bring up tap devices that are down, and return their names. With a userspace Open vSwitch, libvirt (seen in 11.3)
    leaves the tap of an incoming migration down, and the guest loses its network for good."""
    down = [
        folder.name
        for folder in sorted(links.glob(TAP))
        if not int((folder / "flags").read_text(encoding="ascii"), 16) & UP
    ]
    for name in down:
        subprocess.run(["ip", "link", "set", name, "up"], check=False)
    return down


def keep_taps_up() -> None:
    while True:
        # A tap device can disappear at any moment.
        with suppress(OSError):
            if taps := bring_up_taps():
                print(f"set link up: {', '.join(taps)}", flush=True)
        time.sleep(0.2)


class Handler(http.server.BaseHTTPRequestHandler):
    timeout = 5
    secret = ""
    crashes = Crashes()

    def do_GET(self) -> None:
        boot, found, crashes = boot_id(), processes(), self.crashes
        report = Report(boot, admitted(boot), guests(found.values()), crashes.found, crashes.off, nova_age(found))
        self._respond(200, json.dumps(asdict(report)).encode())

    def do_HEAD(self) -> None:
        self._respond(204, b"")

    def do_POST(self) -> None:
        boot, verb = boot_id(), self.path.removeprefix("/")
        try:
            given = json.loads(self.rfile.read(min(int(self.headers.get("Content-Length") or 0), MAX_BODY)))
            here = [str(each) for each in given["guests"]]
            good = given["boot"] == boot and hmac.compare_digest(
                str(given["proof"]), proof(self.secret, boot, here, verb)
            )
        except (ValueError, KeyError, TypeError):
            here, good = [], False
        if verb not in ("admit", "end") or not good:
            self._respond(403, b"")
            return
        if verb == "admit":
            if swept := sweep(INSTANCES, [*here, *guests(processes().values())]):
                print(f"removed stale instance folders: {', '.join(swept)}", flush=True)
            ADMITTED.write_text(boot, encoding="utf-8")
        else:
            for guest in here:
                print(f"destroying {guest}, left here by an interrupted evacuation", flush=True)
                destroy(guest)
        self._respond(204, b"")

    def _respond(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        """No access log: the agent is polled every second."""


def admitted(boot: str) -> bool:
    try:
        return ADMITTED.read_text(encoding="utf-8") == boot
    except OSError:
        return False


def main() -> None:
    if sys.argv[1] == "wait":
        boot = boot_id()
        if not admitted(boot):
            print("waiting for instance HA to admit this host", flush=True)
        while not admitted(boot):
            time.sleep(0.2)
        return
    config = json.loads(CONFIG.read_text(encoding="utf-8"))
    Handler.secret = config["secret"]
    threading.Thread(target=keep_taps_up, daemon=True).start()
    threading.Thread(target=Handler.crashes.follow, daemon=True).start()
    http.server.ThreadingHTTPServer((config["address"], PORT), Handler).serve_forever()


if __name__ == "__main__":
    main()
