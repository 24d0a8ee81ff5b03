"""A rack of bare hosts, and cloud files for any choice of them. A host's name tells its roles."""

import os
import shutil
from contextlib import contextmanager
from ipaddress import IPv4Address

from bare_hosts import BMC_PORTS, BMC_USER, DISK, NETWORKS, PROXY_PORT, BareHost, Rack
from running_lab import RunningLab, wait_until

from fournines.clients.demo.ask import ask
from fournines.state import State

NAME = "growing"
_KINDS = {
    "c": (10, "control, network", ("management", "tunnel", "storage", "external"), ()),
    "s": (30, "storage", ("management", "storage"), (DISK,)),
    "g": (40, "compute", ("management", "tunnel", "storage"), ()),
    "k": (50, "cell", ("management",), ()),
}
"""The first letter of a name -> (last byte of the addresses, roles, networks, disks)."""
_HEAD = """\
name: {name}
sla: 99
provider: {{kind: ssh, user: deploy, key: {rack.ssh_key}}}
site:
  proxy: "http://{rack.gateway}:{proxy}"
networks:
  management: {{cidr: {net}.0.0/24, vip: {net}.0.10, gateway: {net}.0.1}}
  tunnel: {{cidr: {net}.1.0/24}}
  storage: {{cidr: {net}.2.0/24}}
  external: {{cidr: {net}.3.0/24, gateway: {net}.3.1, floating: [{net}.3.100, {net}.3.250]}}
timers: {{member_start: 900}}
accept: {{QUORUM-ONE: it starts small, QUORUM-TWO: it starts small, SPOF-HOST: it starts small, BACKUP-NONE: a test}}
services:
  nova-compute: {{allow_emulation: true}}
  keystone: {{password_hash_rounds: 4}}
hosts:
"""


def _host(name):
    first, _, networks, disks = _KINDS[name[0]]
    return BareHost(name, first + int(name[1]), networks, disks)


def rack(names):
    return Rack("aisle", 81, tuple(map(_host, names)))


def declare(site, names):
    """Write the cloud file with these hosts."""
    hosts = rack(names)
    net = f"10.{hosts.number}"
    text = _HEAD.format(name=NAME, rack=hosts, proxy=PROXY_PORT, net=net)
    for host in hosts.hosts:
        addresses = ", ".join(f"{name}: {net}.{NETWORKS.index(name)}.{host.number}" for name in host.networks)
        bmc = f"address: {hosts.gateway}, port: {BMC_PORTS + host.number}, system: /redfish/v1/Systems/1"
        text += f"""\
  {host.name}:
    roles: [{_KINDS[host.name[0]][1]}]
    memory_gigabytes: 8
    networks: {{{addresses}}}
    bmc: {{{bmc}, username: {BMC_USER}, password_file: {hosts.bmc_password_file}, verify: false}}
"""
        text += "".join(f"    disks: {{a: {{device: {disk}}}}}\n" for disk in host.disks)
    site.file.write_text(text)
    site.trust()


@contextmanager
def installed(names, keep):
    """These hosts, booted. The cloud file is not written yet."""
    assert os.geteuid() == 0, "bare hosts need root"
    hosts = rack(names)

    def remove():
        hosts.remove()
        for folder in (hosts.state.folder, State(NAME).folder):
            shutil.rmtree(folder, ignore_errors=True)

    site = RunningLab(hosts.state.folder / "site.yaml")
    if not keep:
        remove()
    try:
        if not site.file.exists():
            hosts.install()
        yield site
    finally:
        if not keep:
            remove()


def boot_of_the_guest(site):
    """The demo guest's boot ID, once it can write to its disk."""
    address = IPv4Address(site.json("demo", timeout=1800)["address"])
    wait_until(lambda: ask(address, timeout=60).counter is not None, "the guest to mount its disk", 300)
    status = ask(address, timeout=60)
    assert status.disk_error == ""
    return status.boot_id
