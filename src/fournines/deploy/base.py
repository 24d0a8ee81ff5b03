"""What every host of a cloud has, before any service: names, kernel settings, trust in the cloud's own authority, and
a firewall.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from fournines.deploy import firewall
from fournines.deploy.onhost.reach import REACHED
from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Directory, File, Identity, Package, Resource, Sysctl
from fournines.model.steps import Command, HostPart, Obstacle, Stage, Step
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.openstack.neutron.openvswitch import EXTERNAL, EXTERNAL_BRIDGE
from fournines.services.openstack.patches import digests
from fournines.services.tls import authority_file
from fournines.state import Vault

NAME = "base"
PACKAGES = ("ca-certificates", "iputils-ping", "openssl", "python3", *firewall.PACKAGES)

_NTP = (
    "name NTP servers that the hosts reach on UDP port 123 (site.ntp in the cloud file), or fix the host's NTP client"
)
_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
_IN_BUNDLE = f"import sys; sys.exit(sys.stdin.read().strip() not in open({_BUNDLE!r}).read())"


def stage(cloud: Cloud, vault: Vault) -> Stage:
    """The stage before all others, on every host."""
    certificate = vault.ca()
    resources: tuple[Resource, ...] = (
        *(Package(name=name) for name in PACKAGES),
        Directory(path="/etc/fournines"),
        Directory(path="/var/lib/fournines"),
        File(path="/etc/hosts", content=hosts_file(cloud), before_packages=True),
        # 15 retries keep a connection to a VIP that has moved for a quarter of an hour; 5 until the first one after
        # 12.6 s, which comes within 26.
        Sysctl(key="net.ipv4.tcp_retries2", value="5"),
        # What is lost is sent again after 20 ms, not 200, and where little is under way six times at that pace: one
        # request to an API is dozens to the database. Since Linux 6.11; a lab has the kernel of its machine.
        Sysctl(key="net.ipv4.tcp_rto_min_us", value="20000", optional=True),
        # Under BBR the waits double all the same (docs/architecture.md).
        Sysctl(key="net.ipv4.tcp_thin_linear_timeouts", value="1"),
        # A client that is gone without a word, or whose last word was lost, holds its transaction's locks for as long
        # as the database takes it for alive: not two hours, but 13 s.
        Sysctl(key="net.ipv4.tcp_keepalive_time", value="5"),
        Sysctl(key="net.ipv4.tcp_keepalive_intvl", value="2"),
        Sysctl(key="net.ipv4.tcp_keepalive_probes", value="4"),
        File(path=authority_file(cloud), content=certificate),
    )
    # A container has the clock of its machine.
    own_clock = [host for host in cloud.hosts if cloud.profile.operator_hosts and not host.container]
    return Stage(
        name=NAME,
        after=(),
        parts=tuple(
            HostPart(
                host=host.name,
                resources=(*_real(cloud, host), *resources, *firewall.resources(cloud, host)),
                health=None,
                alone=host.for_guests,
            )
            for host in cloud.hosts
        ),
        steps=(
            *(_trust(host.name, certificate) for host in cloud.hosts),
            *(firewall.loaded(cloud, host) for host in cloud.hosts),
            *(_clock_step(cloud, host) for host in own_clock),
            *(_reach(cloud) if cloud.profile.operator_hosts else ()),
        ),
        obstacles=tuple(
            Obstacle(host=host.name, found=_clock(cloud, "obstacle"), remedy=_NTP, advisory=True) for host in own_clock
        ),
    )


def _real(cloud: Cloud, host: Host) -> Iterable[Resource]:
    """What matters on hosts that somebody else has installed and cabled."""
    if not cloud.profile.operator_hosts:
        return
    addresses = {str(address): cloud.networks[network].mtu for network, address in host.addresses.items()}
    bridged = "network" in host.roles and EXTERNAL in host.addresses
    external = (str(host.addresses[EXTERNAL]), EXTERNAL_BRIDGE) if bridged else None
    yield Identity(name=host.name, addresses=tuple(addresses.items()), bridged=external)
    if not host.container:
        # By default a host stays down after a kernel panic, and nothing fences storage hosts.
        yield Sysctl(key="kernel.panic", value="30")
    # Debian's cloud images write /etc/hosts anew at each boot, and brokers would not find each other.
    yield File(path="/etc/cloud/cloud.cfg.d/99-fournines.cfg", content="manage_etc_hosts: false\n")
    own = {name for each in cloud.services.values() if host in each.hosts for name in catalogue()[each.name].packages}
    own |= digests.packages(cloud, host)
    # An upgrade of Erlang stops the broker until all packages are there.
    kept = "".join(f'    "{name}";\n' for name in ["erlang-", *(f"{name}$" for name in sorted(own))])
    yield File(
        path="/etc/apt/apt.conf.d/60fournines",
        content="// Written by fournines: databases and brokers would restart on all hosts within the same hour.\n"
        f"Unattended-Upgrade::Package-Blacklist {{\n{kept}}};\n",
    )


def hosts_file(cloud: Cloud) -> str:
    """/etc/hosts: all hosts by their management address. The whole file is ours."""
    lines = ["# Written by fournines.", "127.0.0.1 localhost", "::1 localhost ip6-localhost ip6-loopback"]
    lines += [f"{host.management} {host.name}" for host in cloud.hosts]
    lines += [f"{cloud.vip} {cloud.public.name}"] if cloud.public else []
    return "\n".join(lines) + "\n"


def _trust(host: str, certificate: str) -> Step:
    """The bundle is built from files by a program: so a step, and its check compares the bundle itself, which
    also sees an authority that was made anew."""
    return Step(
        name="trust the cloud's certificate authority",
        host=host,
        done=Command(
            awaits=f"the authority to be in {_BUNDLE}",
            argv=("python3", "-ISc", _IN_BUNDLE),
            stdin=certificate,
        ),
        run=Command(
            awaits="the bundle to be built",
            # It renews the links only for names that are new; those of an authority that was replaced are ours
            # to renew. `--fresh` does too, for twice the time (2.1 instead of 1.2 s of CPU).
            argv=("sh", "-c", "update-ca-certificates && openssl rehash /etc/ssl/certs"),
            timeout=120,
        ),
        bound=5,
    )


def _clock(cloud: Cloud, verb: str, timeout: float = 25) -> Command:
    argv = ("python3", "-IS", "-", verb, *cloud.ntp)
    return Command(awaits="its clock to be synchronized", argv=argv, stdin=on_host("clock.py"), timeout=timeout)


def _clock_step(cloud: Cloud, host: Host) -> Step:
    """An unsynchronized clock drifts by seconds within weeks, and the host's services then count as down."""
    return Step(
        name="synchronize the clock",
        host=host.name,
        done=_clock(cloud, "check"),
        run=_clock(cloud, "apply", timeout=600),
        bound=90,
        # Before the first unit is started, which makes a host count as deployed.
        when="before",
        remedy=_NTP,
        advisory=True,
    )


def _reach(cloud: Cloud) -> Iterable[Step]:
    """Networks that are not as was said show late, in what stands on them, and there as something else."""
    opened: dict[str, int | None] = {}
    for host in cloud.hosts:
        ports = (each.port for each in firewall.listeners(cloud, host))
        cluster = (port.number for port in ports if (port.protocol, port.reach) == ("tcp", "cluster"))
        opened[host.name] = min(cluster, default=None)
    for host in cloud.hosts:
        wanted = {
            name: {
                "mtu": cloud.networks[name].mtu,
                "peers": {
                    other.name: (str(other.addresses[name]), opened[other.name] if name == "management" else None)
                    for other in cloud.hosts
                    if other != host and name in other.addresses and other.name not in cloud.away
                },
            }
            for name in host.addresses
            # There hosts need not see each other.
            if name != "external"
        }
        yield Step(
            name="reach the other hosts",
            host=host.name,
            done=Command(awaits="it to have reached the other hosts once", argv=("test", "-e", REACHED)),
            run=Command(
                awaits="", argv=("python3", "-ISc", on_host("reach.py")), stdin=json.dumps(wanted), timeout=300
            ),
            bound=5,
        )
