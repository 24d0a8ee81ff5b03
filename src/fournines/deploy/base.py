"""The base stage, which precedes all services: host names, sysctls, trust in the cloud's CA, the firewall and NTP."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.deploy import connectivity, firewall, kernel, package_source, sshd_access
from fournines.model import regions
from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Directory, File, Identity, Package, Resource, Sysctl
from fournines.model.steps import Command, HostPart, PreflightCheck, Stage, Step
from fournines.services import catalogue
from fournines.services.openstack.neutron.openvswitch import EXTERNAL, EXTERNAL_BRIDGE, has_external_bridge
from fournines.services.openstack.patches import digests
from fournines.services.supervision import vulnerable_packages
from fournines.services.tls import NODES_FILE, REGIONS_FILE, authority_file
from fournines.state import Vault

NAME = "base"
PACKAGES = ("ca-certificates", "iproute2", "iputils-ping", "openssl", "python3", *firewall.PACKAGES)

_NTP = (
    "set site.ntp in the cloud file to NTP servers that the hosts reach on UDP port 123, or fix the host's NTP client"
)
_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
_IN_BUNDLE = f"""import os, sys
wanted, own, bundle = sys.stdin.read(), sys.argv[1], {_BUNDLE!r}
outdated = os.path.getmtime(bundle) < os.path.getmtime(own)
sys.exit(outdated or open(own).read() != wanted or wanted.strip() not in open(bundle).read())"""
"""The times show a CA that was removed from the cloud's file, and is still in the bundle."""


def stage(cloud: Cloud, vault: Vault) -> Stage:
    """The first stage, on every host."""
    authorities = {authority_file(cloud): vault.ca(), NODES_FILE: vault.node_cas()}
    if regions.peers(cloud):
        authorities[REGIONS_FILE] = vault.api_cas()
    resources: tuple[Resource, ...] = (
        *package_source.resources(cloud),
        *vulnerable_packages.resources(cloud),
        *(Package(name=name) for name in PACKAGES),
        Directory(path="/etc/fournines"),
        Directory(path="/var/lib/fournines"),
        Directory(path="/usr/local/lib/fournines"),
        File(path="/etc/hosts", content=hosts_file(cloud), before_packages=True),
        # With the default of 15, a connection to a VIP that has moved hangs for 15 minutes. With 5, it fails at the
        # first retransmission after 12.6 s, which comes within 26 s.
        Sysctl(key="net.ipv4.tcp_retries2", value="5"),
        # Retransmit after 20 ms instead of 200 ms, and on thin streams six times without backoff: one API request
        # makes dozens of database queries. Needs Linux 6.11; a lab uses its machine's kernel.
        Sysctl(key="net.ipv4.tcp_rto_min_us", value="20000", optional=True),
        # BBR backs off exponentially regardless (docs/deploy/deploy.md).
        Sysctl(key="net.ipv4.tcp_thin_linear_timeouts", value="1"),
        # A client that vanished, or whose last packet was lost, holds its transaction's locks until the database
        # notices: 13 s with these values, instead of two hours.
        Sysctl(key="net.ipv4.tcp_keepalive_time", value="5"),
        Sysctl(key="net.ipv4.tcp_keepalive_intvl", value="2"),
        Sysctl(key="net.ipv4.tcp_keepalive_probes", value="4"),
        *(File(path=path, content=pem) for path, pem in authorities.items()),
    )
    # A container uses its machine's clock.
    own_clock = [host for host in cloud.hosts if cloud.profile.operator_hosts and not host.container]
    clock_checks = [
        PreflightCheck(host=host.name, found=_clock(cloud, "obstacle"), remedy=_NTP, advisory=True)
        for host in own_clock
    ]
    return Stage(
        name=NAME,
        after=(),
        parts=tuple(
            HostPart(
                host=host.name,
                resources=(*_operator_host_resources(cloud, host), *resources, *firewall.resources(cloud, host)),
                health=None,
                alone=host.compute_only,
            )
            for host in cloud.hosts
        ),
        steps=(
            *(_trust_step(host.name, path, pem) for host in cloud.hosts for path, pem in authorities.items()),
            *(firewall.loaded(cloud, host) for host in cloud.hosts),
            *(_clock_step(cloud, host) for host in own_clock),
            *(kernel.keep_vips(host) for host in own_clock if "control" in host.roles),
            *(connectivity.steps(cloud) if cloud.profile.operator_hosts else ()),
        ),
        preflight_checks=(*clock_checks, *sshd_access.preflight_checks(cloud)),
    )


def _operator_host_resources(cloud: Cloud, host: Host) -> Iterable[Resource]:
    """Resources for hosts that the operator installed and cabled."""
    if not cloud.profile.operator_hosts:
        return
    addresses = {str(address): cloud.networks[network].mtu for network, address in host.addresses.items()}
    external = (str(host.addresses[EXTERNAL]), EXTERNAL_BRIDGE) if has_external_bridge(host) else None
    physical = cloud.physical_networks.values()
    yield Identity(
        name=host.name,
        addresses=tuple(addresses.items()),
        bridged=external,
        devices=tuple((device, each.mtu, each.name) for each in physical if (device := each.devices.get(host.name))),
        vlans=tuple(_guest_vlans(cloud, host)),
        routes=tuple(connectivity.routes(cloud, host)),
    )
    if not host.container:
        yield from kernel.resources(host)
    # Debian's cloud images rewrite /etc/hosts at each boot, and brokers could then not resolve each other.
    yield File(path="/etc/cloud/cloud.cfg.d/99-fournines.cfg", content="manage_etc_hosts: false\n")
    own = {name for each in cloud.services.values() if host in each.hosts for name in catalogue()[each.name].packages}
    own |= digests.packages(cloud, host)
    # An Erlang upgrade stops the broker until all its packages are installed.
    blocked = "".join(f'    "{name}";\n' for name in ["erlang-", *(f"{name}$" for name in sorted(own))])
    yield File(
        path="/etc/apt/apt.conf.d/60fournines",
        content="// Written by fournines: databases and brokers would restart on all hosts within the same hour.\n"
        f"Unattended-Upgrade::Package-Blacklist {{\n{blocked}}};\n"
        '// For the security updates in `nines status`.\nAPT::Periodic::Update-Package-Lists "1";\n',
    )


def _guest_vlans(cloud: Cloud, host: Host) -> Iterable[tuple[str, int, int, str]]:
    for name, physical in cloud.physical_networks.items():
        if device := physical.devices.get(host.name):
            yield from ((device, *each, f"physical_networks.{name}.tenant_vlans") for each in physical.tenant_vlans)
            for each in cloud.provider_networks.values():
                if each.physical == name and each.vlan:
                    yield device, each.vlan, each.vlan, f"provider_networks.{each.name}.vlan"


def hosts_file(cloud: Cloud) -> str:
    """/etc/hosts, with the management address of every host. nines owns the whole file."""
    lines = ["# Written by fournines.", "127.0.0.1 localhost", "::1 localhost ip6-localhost ip6-loopback"]
    for host in cloud.hosts:
        # The short name stays the canonical one. libvirt reports that, and nova-compute does not start if it changes.
        lines.append(f"{host.management} {host.name}" + (f" {host.name}.{host.domain}" if host.domain else ""))
    for each in filter(None, (cloud, cloud.identity)):
        names = (each.internal_name, each.public.name if each.public else None)
        lines += [f"{each.vip} {name}" for name in dict.fromkeys(names) if name]
    return "\n".join(lines) + "\n"


def _trust_step(host: str, path: str, certificate: str) -> Step:
    """Rebuild the system CA bundle. The check reads the bundle itself, so it also detects a replaced CA."""
    return Step(
        name="trust the other regions' CAs" if path == REGIONS_FILE else "trust the cloud's certificate authority",
        host=host,
        done=Command(
            awaits=f"the cloud's CA to be in {_BUNDLE}",
            argv=("python3", "-ISc", _IN_BUNDLE, path),
            stdin=certificate,
        ),
        run=Command(
            awaits="the CA bundle to be built",
            # update-ca-certificates refreshes hash links only for new names, so a replaced CA needs `openssl rehash`.
            # `--fresh` would also work, but takes 2.1 s of CPU instead of 1.2 s.
            argv=("sh", "-c", 'touch "$0" && update-ca-certificates && openssl rehash /etc/ssl/certs', path),
            timeout=120,
        ),
        timeout=5,
    )


def _clock(cloud: Cloud, verb: str, timeout: float = 25) -> Command:
    return Command.piped("clock.py", verb, *cloud.ntp, awaits="the clock to be synchronized", timeout=timeout)


def _clock_step(cloud: Cloud, host: Host) -> Step:
    """An unsynchronized clock drifts by seconds within weeks, and the host's services then count as down."""
    return Step(
        name="synchronize the clock",
        host=host.name,
        done=_clock(cloud, "check"),
        run=_clock(cloud, "apply", timeout=600),
        timeout=90,
        # Must precede the first unit start, which marks the host as deployed.
        when="before",
        remedy=_NTP,
        advisory=True,
    )
