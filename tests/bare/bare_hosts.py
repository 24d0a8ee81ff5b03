"""Bare hosts as an operator provides them: minimal Debian 13 with sshd, a sudo user, empty disks and a Redfish BMC.

They are containers, built with the lab's code under a separate name. Nothing is prepared for the cloud: no package,
unit, mask or name. A host does not even resolve its own name.

As a program, `RACK HOST 1` powers a host on and `RACK HOST 0` off, for the IPMI simulator.
"""

import os
import secrets
import socket
import stat
import subprocess
import sys
import time
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

import ipmi_simulator

from fournines.events import silent
from fournines.hosts import lab
from fournines.hosts.lab import bmc, image, layers, network, weights
from fournines.hosts.lab.cgroups import LAB_RT_US, Group
from fournines.hosts.lab.machine import Definition, Machine
from fournines.hosts.lab.names import Names
from fournines.model.cloud import Network
from fournines.state import State, images_folder

MINIMAL = image.Recipe(
    image.SUITE, ("dbus", "openssh-server", "python3", "sudo", "systemd", "systemd-sysv"), hooks=("true",)
)
NETWORKS = ("management", "tunnel", "storage", "external")
USER = "deploy"
DISK = "/dev/vdb"
DISK_BYTES = 20 << 30
BMC_USER = "fence"
BMC_PORTS = 7000
"""A host's BMC listens on this port plus the host's number."""
PROXY_PORT = 3142
_CHASSIS = """#!/bin/sh
case "$1 $2" in
"get power") if grep -qs 'populated 1' {events}; then echo power:1; else echo power:0; fi ;;
"set power") {python} {program} {rack} {host} "$3" >&2 & ;;
esac
"""


@dataclass(frozen=True)
class BareHost:
    name: str
    number: int
    """The last byte of its addresses."""
    networks: tuple[str, ...]
    disks: tuple[str, ...] = ()
    """The paths of its empty block devices."""
    ipmi: bool = False
    """Its BMC speaks IPMI besides Redfish, on the same port number."""


@dataclass(frozen=True)
class Rack:
    """Hosts on the networks 10.NUMBER.0.0/24 to 10.NUMBER.3.0/24, in the order of NETWORKS.

    This machine has the first address, and serves as gateway, BMCs and package cache.
    """

    name: str
    number: int
    hosts: tuple[BareHost, ...]

    @property
    def state(self):
        return State(self.name)

    @property
    def gateway(self):
        return f"10.{self.number}.0.1"

    @property
    def ssh_key(self):
        return lab.ssh_key(self.state)

    @property
    def bmc_password_file(self):
        return self.state.lab / "bmc-password"

    @property
    def ipmi_password_file(self):
        return self.state.lab / "ipmi-password"

    def write_passwords(self):
        self.state.lab.mkdir(parents=True, exist_ok=True)
        password = self.state.vault().password("bmc")
        for file, text in ((self.bmc_password_file, password), (self.ipmi_password_file, password[:16])):
            file.write_text(text + "\n")
            file.chmod(0o600)

    def machine(self, host):
        return Machine.of(self.state, host)

    def install(self, networks=None, physical=(), providers=()):
        """Create and boot the hosts. The arguments describe other cabling than the default. Idempotent."""
        root, names = image.ensure(MINIMAL, silent), Names.of(self.state)
        networks = networks or {
            name: Network(
                name, IPv4Network(f"10.{self.number}.{i}.0/24"), None, IPv4Address(f"10.{self.number}.{i}.1"), 1500
            )
            for i, name in enumerate(NETWORKS)
        }
        assert not network.conflicts(names, networks.values(), physical, providers)
        network.ensure_fabric(names, networks.values(), physical, providers)
        lab.raise_inotify(len(self.hosts), silent)
        self._start_package_cache(Group(f"{names.scope}/packages"))
        for host in self.hosts:
            machine = self.machine(host.name)
            if machine.definition() is None:
                addresses = {name: networks[name].cidr[host.number] for name in host.networks}
                self._personalise(machine.folder / "upper", root, host.name)
                devices = ("/dev/net/tun", *(self._disk(machine, path) for path in host.disks))
                nics = network.nics(names, networks, host.name, addresses, physical)
                machine.define(Definition((str(root),), nics, self.gateway, (), devices, LAB_RT_US // len(self.hosts)))
            machine.start()
        Group(names.scope).weigh(weights.of_lab(os.uname().release))
        self.write_passwords()
        bmc.ensure(
            self.state,
            [
                bmc.Endpoint(host.name, self.gateway, BMC_PORTS + host.number, "/redfish/v1/Systems/1", BMC_USER)
                for host in self.hosts
            ],
        )
        for host in self.hosts:
            if host.ipmi:
                self._start_ipmi(host, Group(f"{names.scope}/ipmi-{host.name}"))
            await_port(f"10.{self.number}.0.{host.number}", 22)

    def remove(self):
        """Remove the hosts and their disks. The base image and downloaded packages stay."""
        lab.down(self.name, self.state, silent, keep_data=True)
        for file in self.state.lab.glob("hosts/*/disk-*.img"):
            for loop in _output("losetup", "--noheadings", "--output", "NAME", "--associated", file).split():
                _output("losetup", "--detach", loop)
        lab.down(self.name, self.state, silent)

    def _start_package_cache(self, group):
        if not group.populated():
            program, folder = Path(__file__).with_name("package_cache.py"), images_folder() / "package-cache"
            with open(self.state.folder / "package-cache.log", "ab") as log:
                group.start([sys.executable, str(program), self.gateway, str(PROXY_PORT), str(folder)], output=log)
        await_port(self.gateway, PROXY_PORT)

    def _start_ipmi(self, host, group):
        if group.populated():
            return
        machine, password = self.machine(host.name), self.ipmi_password_file.read_text().strip()
        folder, events = machine.folder / "ipmi", machine.group.unified / "cgroup.events"
        folder.mkdir(exist_ok=True)
        chassis = _CHASSIS.format(
            events=events, python=sys.executable, program=__file__, rack=self.name, host=host.name
        )
        arguments = ipmi_simulator.configure(folder, self.gateway, BMC_PORTS + host.number, password, chassis)
        environment = (f"NINES_STATE={self.state.folder.parent}", f"PYTHONPATH={Path(ipmi_simulator.__file__).parent}")
        with open(folder / "log", "ab") as log:
            group.start(["env", *environment, "ipmi_sim", *arguments], output=log)

    def _personalise(self, upper, root, name):
        """Write the host's identity and user, as an OS installer would."""

        def write(path, text, mode=0o644):
            (upper / path).parent.mkdir(parents=True, exist_ok=True)
            (upper / path).write_text(text)
            (upper / path).chmod(mode)

        write("etc/hostname", f"{name}\n")
        write("etc/hosts", "127.0.0.1 localhost\n")
        write("etc/resolv.conf", "")
        write("etc/machine-id", f"{secrets.token_hex(16)}\n")
        for path, line in (
            ("etc/passwd", f"{USER}:x:1000:100::/home/{USER}:/bin/bash"),
            ("etc/shadow", f"{USER}:*:20000:0:99999:7:::"),
        ):
            write(path, f"{(root / path).read_text()}{line}\n", stat.S_IMODE((root / path).stat().st_mode))
        write(f"etc/sudoers.d/{USER}", f"{USER} ALL=(ALL) NOPASSWD: ALL\n", 0o440)
        write(f"home/{USER}/.ssh/authorized_keys", Path(f"{self.ssh_key}.pub").read_text())
        for shared in root.glob("etc/ssh/ssh_host_*"):
            layers.whiteout(upper / shared.relative_to(root))
        for key in ("ssh_host_ed25519_key", "ssh_host_ed25519_key.pub"):
            (upper / "etc/ssh" / key).unlink()
        layers.make_key(upper / "etc/ssh/ssh_host_ed25519_key", f"root@{name}")
        # The hosts' daemons set thousands of timers a second, and an interrupt is expensive in a VM. Coalescing halves
        # the interrupts.
        write("etc/systemd/system.conf.d/timer-slack.conf", "[Manager]\nTimerSlackNSec=10ms\n")
        # A container has no login console.
        (upper / "etc/systemd/system").mkdir(parents=True)
        (upper / "etc/systemd/system/console-getty.service").symlink_to("/dev/null")

    def _disk(self, machine, path):
        """A loop device with a private device node, so that the host's chown and chmod do not affect this machine."""
        file, node = (machine.folder / f"disk-{Path(path).name}.{suffix}" for suffix in ("img", "node"))
        with open(file, "wb") as empty:
            empty.truncate(DISK_BYTES)
        loop = _output("losetup", "--find", "--show", file).strip()
        os.mknod(node, stat.S_IFBLK | 0o660, os.stat(loop).st_rdev)
        return f"{node}:{path}"


def await_port(address, port, timeout=300):
    end = time.monotonic() + timeout
    while True:
        try:
            return socket.create_connection((address, port), 2).close()
        except OSError as error:
            if time.monotonic() > end:
                raise TimeoutError(f"{address}:{port}") from error
            time.sleep(0.2)


def _output(*argv):
    return subprocess.run(argv, capture_output=True, text=True, check=True, timeout=60).stdout


if __name__ == "__main__":
    switched = Machine.of(State(sys.argv[1]), sys.argv[2])
    {"0": switched.power_off, "1": switched.start}[sys.argv[3]]()
