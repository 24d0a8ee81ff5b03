"""Two controllers as emulated QEMU guests with Debian's kernel, which has DRBD. They need no network on this machine.

SSH and the BMCs go through QEMU's user-mode network to the loopback. The management network is a pair of UDP sockets.
"""

import asyncio
import hashlib
import shutil
import socket
import subprocess
import threading
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from aiohttp import web
from running_lab import wait_until

from fournines.cli.trust import offered_keys, pin
from fournines.deploy import causes, stages
from fournines.deploy.apply import apply
from fournines.events import silent
from fournines.hosts import mmdebstrap, run
from fournines.hosts.fleet import fleet
from fournines.hosts.lab import image, layers, redfish
from fournines.hosts.lab.bmc import Endpoint
from fournines.model import load
from fournines.services import catalogue
from fournines.state import State, images_folder

NAME = "drbd"
SYSTEM = "/redfish/v1/Systems/1"
_CLOUD = """\
name: {name}
provider: {{kind: ssh, key: {folder}/key}}
networks:
  management: {{cidr: 10.82.0.0/24, vip: 10.82.0.10}}
# Emulated processors are slow.
timers: {{corosync_token: 10, corosync_consensus: 12, fence_timeout: 180, fence_delay: 30, member_start: 900,
          monitor_interval: 60, monitor_patience: 100}}
services:
  galera: {{strategy: active-backup, disk: drbd, device: /dev/vdb, address: 10.82.0.8}}
hosts:
"""
_HOST = """\
  {it.name}:
    roles: [control]
    cores: 1
    memory_gigabytes: 2
    networks: {{management: 10.82.0.1{it.number}}}
    ssh: {{address: 127.0.0.1, port: {it.ssh_port}}}
    bmc: {{address: 10.0.2.2, port: {it.bmc_port}, system: {system}, username: fence, verify: false,
          password_file: {it.folder}/bmc-password}}
"""
_NETWORK = "[Match]\nMACAddress={}\n[Network]\nAddress={}/24\nLinkLocalAddressing=no\n"


def _port(kind):
    with socket.socket(type=kind) as unused:
        unused.bind(("127.0.0.1", 0))
        return unused.getsockname()[1]


@dataclass
class Guest:
    """What `redfish.application` needs of a machine."""

    number: int
    folder: Path
    ssh_port: int
    bmc_port: int
    link_port: int
    peer_port: int = 0
    image: Path = None
    process: subprocess.Popen = None
    mains_cut: bool = False

    @property
    def name(self):
        return f"c{self.number}"

    def power(self):
        return "on" if self.process and self.process.poll() is None else "off"

    def power_off(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def new_disk(self):
        with open(self.folder / f"{self.name}.data", "wb") as disk:
            disk.truncate(1 << 30)

    def start(self):
        if self.mains_cut or self.power() == "on":
            return
        own, local = self.folder / self.name, "type=inet,{0}.host=127.0.0.1,{0}.port={1}"
        ends = f"local.{local.format('local', self.link_port)},remote.{local.format('remote', self.peer_port)}"
        # With random addresses, QEMU would translate each program anew whenever it starts.
        kernel = f"root=/dev/vda rw console=ttyS0 quiet mitigations=off norandmaps systemd.hostname={self.name}"
        argv = ["qemu-system-x86_64", "-accel", "tcg", "-m", "1536", "-nodefaults"]
        argv += ["-display", "none", "-serial", f"file:{own}.console", "-device", "virtio-rng-pci", "-append", kernel]
        argv += ["-kernel", self.image / "vmlinuz", "-initrd", self.image / "initrd.img"]
        argv += ["-drive", f"file={own}.qcow2,if=virtio", "-drive", f"file={own}.data,if=virtio,format=raw"]
        argv += ["-netdev", f"user,id=out,ipv6=off,hostfwd=tcp:127.0.0.1:{self.ssh_port}-10.0.2.15:22"]
        argv += ["-device", "virtio-net-pci,netdev=out,mac=52:54:00:00:00:01"]
        argv += ["-netdev", f"dgram,id=link,{ends}"]
        argv += ["-device", f"virtio-net-pci,netdev=link,mac=52:54:00:00:01:0{self.number}"]
        self.process = subprocess.Popen(argv, stdin=subprocess.DEVNULL)


class Pair:
    """The guests, with the cloud's stages up to the database."""

    def __init__(self, folder):
        self.folder, self.state = folder, State(NAME)
        ports = (socket.SOCK_STREAM, socket.SOCK_STREAM, socket.SOCK_DGRAM)
        one, two = (Guest(number, folder, *map(_port, ports)) for number in (1, 2))
        one.peer_port, two.peer_port = two.link_port, one.link_port
        self.guests = {"c1": one, "c2": two}
        (folder / "bmc-password").write_text("password")
        text = _CLOUD.format(name=NAME, folder=folder) + "".join(
            _HOST.format(it=it, system=SYSTEM) for it in (one, two)
        )
        (folder / "cloud.yaml").write_text(text)
        cloud = load(folder / "cloud.yaml", catalogue())
        # Like containers, they follow this machine's clock and reach no NTP server.
        self.cloud = cloud.with_hosts(replace(host, container=True) for host in cloud.hosts)
        self.fleet = fleet(self.cloud, self.state)

    def stages(self):
        every = stages.stages(self.cloud, self.state.vault())
        galera = next(stage for stage in every if stage.name == "galera")
        return (*causes.needed_by(galera, every), galera)

    def apply(self):
        def show(event):
            if event.kind != "wait":
                print(event.stage, event.host or "", event.kind, event.text, flush=True)

        return apply(self.stages(), self.fleet, show, self.folder / "journal")

    def on(self, host, script, stdin="", timeout=180):
        return run(self.fleet[host], ("sh", "-ec", script), stdin=stdin, timeout=timeout).strip()


def _image(packages):
    """A folder with a root file system as a disk, its kernel, and an SSH key."""
    packages = sorted({*packages, *image.BASE, "linux-image-cloud-amd64", "udev"})
    folder = images_folder() / "qemu-pair" / hashlib.sha256(repr((packages, _NETWORK)).encode()).hexdigest()[:16]
    if (folder / "root.img").exists():
        return folder
    shutil.rmtree(folder, ignore_errors=True)
    root, debs = folder / "root", images_folder() / "debs"
    for each in (folder, debs):
        each.mkdir(parents=True, exist_ok=True)
    options = ("--dpkgopt=force-unsafe-io", f"--customize-hook={mmdebstrap.keep(debs)}")
    argv = mmdebstrap.command(image.SUITE, "minbase", packages, root, debs, options)
    assert mmdebstrap.run(argv, folder / "build.log", "image", silent) == 0, (folder / "build.log").read_text()[-2000:]
    layers.make_key(folder / "key", NAME)
    addresses = {"00:01": "10.0.2.15", "01:01": "10.82.0.11", "01:02": "10.82.0.12"}
    for number, (mac, address) in enumerate(addresses.items()):
        (root / f"etc/systemd/network/1{number}.network").write_text(_NETWORK.format(f"52:54:00:00:{mac}", address))
    (root / "root/.ssh").mkdir(mode=0o700, exist_ok=True)
    shutil.copy(folder / "key.pub", root / "root/.ssh/authorized_keys")
    for path in ("etc/hostname", "etc/resolv.conf", "etc/corosync/corosync.conf"):
        (root / path).unlink(missing_ok=True)
    # As after an installation by nines, which lets no package start its daemon.
    subprocess.run(["systemctl", f"--root={root}", "disable", "mariadb", "corosync", "pacemaker"], check=True)
    subprocess.run(["systemctl", f"--root={root}", "enable", "systemd-networkd"], check=True)
    shutil.rmtree(root / "var/cache/apt/archives")
    for name in ("vmlinuz", "initrd.img"):
        shutil.copy(next((root / "boot").glob(f"{name}-*")), folder / name)
    subprocess.run(["mkfs.ext4", "-q", "-d", root, folder / "new.img", "12G"], check=True)
    shutil.rmtree(root)
    (folder / "new.img").rename(folder / "root.img")
    return folder


@contextmanager
def bmcs(guests, vault, address, password):
    """A Redfish BMC for each guest, on its `bmc_port`."""
    loop, tls = asyncio.new_event_loop(), redfish._tls(*vault.certificate("vm-bmc", {address}))
    runners = []
    for guest in guests:
        endpoint = Endpoint(guest.name, address, guest.bmc_port, SYSTEM, "fence")
        runners.append(web.AppRunner(redfish.application(endpoint, guest, password), handle_signals=False))
        loop.run_until_complete(runners[-1].setup())
        loop.run_until_complete(web.TCPSite(runners[-1], address, guest.bmc_port, ssl_context=tls).start())
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    try:
        yield
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        for runner in runners:
            loop.run_until_complete(runner.cleanup())
        loop.close()


@contextmanager
def booted(folder):
    """Both guests, powered on."""
    shutil.rmtree(State(NAME).folder, ignore_errors=True)
    pair = Pair(folder)
    base = _image(stages.packages_by_host(pair.stages())["c1"])
    shutil.copy(base / "key", folder / "key")
    try:
        with bmcs(pair.guests.values(), pair.state.vault(), "127.0.0.1", "password"):
            for guest in pair.guests.values():
                backing = ("-b", base / "root.img", "-F", "raw", folder / f"{guest.name}.qcow2")
                subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", *backing], check=True)
                guest.image = base
                guest.new_disk()
                guest.start()
            wait_until(lambda: all(offered_keys(pair.fleet, pair.guests).values()), "the guests' keys", 900, 5)
            pin(pair.state, offered_keys(pair.fleet, pair.guests), yes=True)
            yield pair
    finally:
        for guest in pair.guests.values():
            guest.power_off()
        shutil.rmtree(pair.state.folder, ignore_errors=True)
