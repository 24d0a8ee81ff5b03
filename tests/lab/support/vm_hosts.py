"""Emulated servers in a `Rack`, with nested KVM, three network cards, NVMe disks and a watchdog.

ens3 and ens4 are cabled to the management network, whose bridge also passes VLANs. ens5 is on the external network.
"""

import json
import secrets
import socket
import subprocess
from dataclasses import dataclass
from pathlib import Path

import vm_image
from bare_hosts import BMC_PORTS, USER, Rack
from running_lab import wait_until

from fournines.hosts.lab.cgroups import Group
from fournines.hosts.lab.names import Names

CABLES = {"ens3": "management", "ens4": "management", "ens5": "external"}
DISKS = {"a": 4096, "b": 512, "db": 512}
"""Serial number -> sector size."""


@dataclass
class Vm:
    rack: Rack
    name: str
    number: int
    image: Path
    cpu: str = "EPYC"
    mains_cut: bool = False

    @property
    def folder(self):
        return self.rack.state.lab / "vms" / self.name

    @property
    def bmc_port(self):
        return BMC_PORTS + self.number

    @property
    def _names(self):
        return Names.of(self.rack.state)

    @property
    def _group(self):
        return Group(f"{self._names.scope}/vm-{self.name}")

    def install(self, files):
        """Create its disks and cables, unless they exist."""
        if self.folder.exists():
            return
        self.folder.mkdir(parents=True)
        identity = {
            "/etc/hostname": f"{self.name}\n",
            "/etc/machine-id": f"{secrets.token_hex(16)}\n",
            f"/home/{USER}/.ssh/authorized_keys": Path(f"{self.rack.ssh_key}.pub").read_text(),
        }
        vm_image.copy(self.image, self.folder / "system.img", identity | files)
        subprocess.run(["truncate", "--size=8G", *(self.folder / f"{name}.img" for name in DISKS)], check=True)
        for nic, bridge in CABLES.items():
            script = f"tuntap add {self.name}_{nic} mode tap\nlink set {self.name}_{nic} master {bridge} up\n"
            subprocess.run(["ip", "-netns", self._names.fabric, "-batch", "-"], input=script, text=True, check=True)

    def power(self):
        return "on" if self._group.populated() else "off"

    def power_off(self):
        self._group.kill()

    def start(self):
        if self.power() == "on":
            return
        usr = self.image / "root/usr"
        argv = ["nsenter", f"--net=/run/netns/{self._names.fabric}", "env", "-C", str(self.folder)]
        argv += [f"QEMU_MODULE_DIR={usr}/lib/x86_64-linux-gnu/qemu"]
        argv += [*vm_image.program(self.image, "/usr/bin/qemu-system-x86_64"), "-nodefaults", "-display", "none"]
        argv += ["-L", f"{usr}/share/qemu", "-L", f"{usr}/share/seabios", "-m", "6144", "-smp", "2"]
        argv += ["-accel", "tcg", "-cpu", f"{self.cpu},+svm,+npt,check=off", "-qmp", "unix:qmp,server=on,wait=off"]
        argv += ["-chardev", "file,id=console,path=console.log,append=on", "-serial", "chardev:console"]
        for nic in CABLES:
            mac = self._names.mac(self.name, nic)
            argv += ["-netdev", f"tap,id={nic},ifname={self.name}_{nic},script=no,downscript=no"]
            argv += ["-device", f"virtio-net-pci,netdev={nic},mac={mac},addr={nic[-1]},romfile="]
        for name in ("system", *DISKS):
            argv += ["-drive", f"id={name},file={name}.img,if=none,format=raw,cache=unsafe"]
        for name, size in DISKS.items():
            argv += ["-device", f"nvme,drive={name},serial={name},logical_block_size={size},physical_block_size={size}"]
        for device in ("virtio-blk-pci,drive=system,bootindex=0", "virtio-rng-pci", "i6300esb"):
            argv += ["-device", device]
        (self.folder / "qmp").unlink(missing_ok=True)
        with open(self.folder / "qemu.log", "ab") as log:
            self._group.start(argv, output=log)
        wait_until((self.folder / "qmp").exists, f"QEMU to start; see {log.name}", 30)

    def set_link(self, nic, up):
        with socket.socket(socket.AF_UNIX) as link, link.makefile("rw") as stream:
            link.settimeout(60)
            link.connect(str(self.folder / "qmp"))
            for command, arguments in (("qmp_capabilities", {}), ("set_link", {"name": nic, "up": up})):
                print(json.dumps({"execute": command, "arguments": arguments}), file=stream, flush=True)
                reply = next(each for each in map(json.loads, stream) if each.keys() & {"return", "error"})
                assert "return" in reply, reply


def serve_time(rack, image):
    """An NTP server on the rack's gateway, which leaves this machine's clock alone."""
    if not (group := Group(f"{Names.of(rack.state).scope}/ntp")).populated():
        settings = (f"bindaddress {rack.gateway}", "allow", "local", "cmdport 0", "bindcmdaddress /")
        pidfile = f"pidfile {rack.state.lab}/chronyd.pid"
        group.start([*vm_image.program(image, "/usr/sbin/chronyd"), "-4dx", "-uroot", *settings, pidfile])
