"""Who may connect to a real host's sshd: the firewall's rules, and the check that they do not lock the operator out."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network
from typing import Literal

from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud
from fournines.model.steps import Command, PreflightCheck
from fournines.services.openstack.neutron.openvswitch import EXTERNAL, EXTERNAL_BRIDGE, has_external_bridge

EXPOSED = (EXTERNAL, "public")
"""The networks that guests and the Internet reach."""
_LINK_LOCAL = IPv6Network("fe80::/10")
_ANYWHERE = (IPv4Network("0.0.0.0/0"), IPv6Network("::/0"))
_REMEDY = (
    "log in through the management network (the host's ssh.address), or list the subnet of this machine "
    "in provider.sources"
)


@dataclass(frozen=True, slots=True)
class Rule:
    """The first rule that matches a connection decides. One that none matches is accepted."""

    side: Literal["saddr", "daddr"]
    subnet: IPv4Network | IPv6Network
    accept: bool = False


def exposed_network(host: Host) -> str | None:
    """The network of `EXPOSED` on which the cloud file tells nines to log in."""
    address = host.ssh.address if host.ssh else None
    return next((name for name in EXPOSED if name in host.addresses and str(host.addresses[name]) == address), None)


def rules(cloud: Cloud, host: Host) -> list[Rule]:
    """Invariant: guests and the Internet reach sshd only through `provider.sources` or `exposed_network`."""
    if cloud.ssh_sources:
        management = [subnet.cidr for subnet in cloud.networks["management"].subnets]
        admitted = [Rule("saddr", subnet, accept=True) for subnet in (*management, *cloud.ssh_sources)]
        return admitted + [Rule("saddr", subnet) for subnet in _ANYWHERE]
    used = exposed_network(host)
    own = {name: IPv4Network(host.addresses[name]) for name in EXPOSED if name in host.addresses}
    found = [Rule("daddr", subnet, accept=name == used) for name, subnet in own.items()]
    found += [Rule("saddr", subnet) for subnet in _customers(cloud)]
    # A host may have given itself an IPv6 address on any of these links.
    found += [Rule("daddr", subnet) for subnet in (*_customers(cloud), _LINK_LOCAL) if subnet.version == 6]
    return found


@per_cloud
def _customers(cloud: Cloud) -> tuple[IPv4Network | IPv6Network, ...]:
    networks = [cloud.networks[name] for name in EXPOSED if name in cloud.networks]
    found: list[IPv4Network | IPv6Network | None] = [subnet.cidr for each in networks for subnet in each.subnets]
    found += [each.cidr for each in cloud.provider_networks.values()]
    found += [each.cidr6 for each in (*networks, *cloud.provider_networks.values())]
    return tuple(dict.fromkeys(subnet for subnet in found if subnet))


def nft_rules(cloud: Cloud, host: Host, ports: str) -> list[str]:
    """`rules` for an input chain. `ports`: sshd's, as the elements of a set."""
    if host.ssh is None:
        return []
    lines: list[str] = []
    if has_external_bridge(host) and not cloud.ssh_sources and exposed_network(host) != EXTERNAL:
        # Also for the host's other addresses, which Linux accepts on any interface.
        lines.append(f'    iifname "{EXTERNAL_BRIDGE}" tcp dport {{ {ports} }} counter drop')
    for rule in rules(cloud, host):
        family = "ip6" if rule.subnet.version == 6 else "ip"
        verdict = "accept" if rule.accept else "counter drop"
        lines.append(f"    {family} {rule.side} {rule.subnet} tcp dport {{ {ports} }} {verdict}")
    return lines


def preflight_checks(cloud: Cloud) -> Iterable[PreflightCheck]:
    """Only the host knows both ends of the connection: a DNS name, NAT or a jump host may lie between."""
    for host in cloud.hosts:
        if host.ssh:
            request = [(rule.side, str(rule.subnet), rule.accept) for rule in rules(cloud, host)]
            found = Command.python("ssh_lockout.py", request=request)
            yield PreflightCheck(host=host.name, found=found, remedy=_REMEDY)
