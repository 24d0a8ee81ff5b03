"""Each host's firewall: one nftables table with input rules, derived from the ports that services declare.

Outgoing and forwarded traffic is not filtered, and other tables are left alone. Refused connections get a TCP reset on
the management network, so that mistakes show at once, and are dropped elsewhere.

Only the first packet of a connection is refused. Later packets of an unknown connection (after the VIP has moved here
from a dead host) must reach the kernel, whose reset makes the client reconnect at once.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network, collapse_addresses

from fournines.deploy import sshd_access
from fournines.errors import NinesError
from fournines.model import cells
from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud
from fournines.model.ports import Port, Reach
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command, Step
from fournines.services import service_as
from fournines.services.failover.disk import disks_of
from fournines.services.haproxy import public_vip
from fournines.services.haproxy.service import internal_clients
from fournines.services.protocols import Networked

PACKAGES = ("nftables",)
UNIT = "fournines-firewall.service"
_RULES = "/etc/fournines/firewall.nft"
_UNIT = f"/etc/systemd/system/{UNIT}"
_NFTABLES_DROP_INS = "/etc/systemd/system/nftables.service.d"
_TABLE = "inet fournines"
_CONNTRACK_SYSCTL = "/proc/sys/net/netfilter/nf_conntrack_max"
_CONNTRACK_MAX = 1 << 20
"""Size of the conntrack table, which guests share; 300 MB when full. A few busy guests can fill the default 262,144
entries. The host itself is then unreachable, and gets fenced."""


@dataclass(frozen=True, slots=True)
class Listener:
    """A port on one host, and the service that owns it."""

    service: str
    port: Port

    @property
    def address(self) -> str:
        """The address that it binds, in words. Listeners on different addresses do not conflict."""
        special = {"host": "127.0.0.1", "internal": "the VIP", "public": "the VIP", "everybody": "every address"}
        return special.get(self.port.reach, "the management address")


@per_cloud
def listeners(cloud: Cloud, host: Host) -> tuple[Listener, ...]:
    """Everything that listens on a host, sorted by service."""
    found = [Listener("sshd", port) for port in _ssh(cloud, host)]
    found += [Listener("provider.open", port) for port in cloud.open_ports]
    proxied, balances = host in _hosts(cloud, "haproxy-local"), host in _hosts(cloud, "haproxy")
    for name, placement in sorted(cloud.services.items()):
        here = host in placement.hosts
        if placement.strategy.supervisor == "elsewhere" or not (here or proxied or balances):
            continue
        service = service_as(cloud, name, Networked)
        ports = list(service.listens(cloud)) if here else []
        for endpoint in placement.endpoints:
            ports += map(Port, cloud.server_ports(endpoint)) if here else []
            if balances:
                reach = "public" if endpoint.public else "internal"
                ports += [Port(port, reach=reach) for port in endpoint.vip_ports]
        if service.proxy and placement.strategy.disk:
            ports += [Port(service.proxy.port, reach="host")] if proxied else []
        elif service.proxy and placement.strategy.reach == "proxy":
            members = {service.proxy.port, service.proxy.check_port}
            ports += (
                [
                    Port(
                        number, reach="voters" if placement.tie_breaker and number != service.proxy.port else "control"
                    )
                    for number in sorted(members)
                ]
                if here
                else []
            )
            local = cells.proxy_port(cloud, host, name, service.proxy.port) if proxied else None
            ports += [Port(local, reach="host")] if local else []
        if service.mesh and here and service.mesh.ways(placement.hosts, host):
            last = service.mesh.leads + len(placement.hosts) - 1
            ports += [
                Port(service.mesh.port),
                Port(service.mesh.hears, reach="host"),
                Port(service.mesh.leads, reach="host", last=last),
            ]
        found += [Listener(name, port) for port in dict.fromkeys(ports)]
    return tuple(found)


def _hosts(cloud: Cloud, service: str) -> tuple[Host, ...]:
    return cloud.services[service].hosts if service in cloud.services else ()


def _ssh(cloud: Cloud, host: Host) -> tuple[Port, ...]:
    """The operator's SSH ports, open to all whom `sshd_access` does not refuse."""
    if host.ssh is None:
        return (Port(22, reach="management"),)
    # Port 22 too: the operator's port may be translated on the way.
    return tuple(Port(number, reach="everybody") for number in sorted({22, host.ssh.port}))


def _public_vips(cloud: Cloud, host: Host, ports: Sequence[Port]) -> list[str]:
    """Only the public endpoints, whatever else listens on all addresses."""
    rules: list[str] = []
    for vip in cloud.public_vips if host in _hosts(cloud, "haproxy") else ():
        match = f"{'ip6' if vip.address.version == 6 else 'ip'} daddr {vip.address} "
        rules += [*_accepted(ports, "public", match), f"    {match}counter drop"]
    return rules


@per_cloud
def _internal_sources(cloud: Cloud) -> str:
    """The match for clients of the public endpoints' ports on the internal VIP."""
    if not public_vip.is_separate(cloud):
        return ""
    if (listed := internal_clients(cloud)) is not None:
        return f"ip saddr {_subnets([*_cidrs(cloud, 'management'), *listed])} "
    # The operator's machine may be routed from anywhere. Only neighbours on these networks can bypass the routers.
    names = {*sshd_access.EXPOSED, cloud.public_vips[0].network} - {"management"}
    customers = [cidr for name in names for cidr in _cidrs(cloud, name)]
    customers += [each.cidr for each in cloud.provider_networks.values()]
    return f"ip saddr != {_subnets(customers)} " if customers else ""


def _cidrs(cloud: Cloud, network: str) -> list[IPv4Network]:
    return [subnet.cidr for subnet in cloud.networks[network].subnets] if network in cloud.networks else []


def _subnets(cidrs: Iterable[IPv4Network]) -> str:
    # nft rejects overlapping elements.
    merged = [str(cidr) for cidr in collapse_addresses(cidrs)]
    return merged[0] if len(merged) == 1 else f"{{ {', '.join(merged)} }}"


def refuse_port_conflicts(cloud: Cloud) -> None:
    """Raise NinesError if two services listen on the same address and port of a host."""
    alike: dict[tuple[Listener, ...], Host] = {}
    for host in cloud.hosts:
        alike.setdefault(listeners(cloud, host), host)
    for host in alike.values():
        taken: dict[tuple[str, int], list[Listener]] = {}
        for each in listeners(cloud, host):
            for number in range(each.port.number, (each.port.last or each.port.number) + 1):
                others = taken.setdefault((each.port.protocol, number), [])
                for other in others:
                    if each.service != other.service and _overlap(each, other):
                        where = each.address if each.port.reach != "everybody" else other.address
                        raise NinesError(
                            f"{host.name}: {other.service} and {each.service} both listen on "
                            f"{each.port.protocol} {number} of {where}",
                            "give one of the two another port, in src/fournines/services or provider.open",
                            code="DEPLOY-PORT-CONFLICT",
                        )
                others.append(each)


def _overlap(one: Listener, other: Listener) -> bool:
    return one.address == other.address or "everybody" in (one.port.reach, other.port.reach)


def resources(cloud: Cloud, host: Host) -> Iterable[Resource]:
    """The rules, and the unit that loads them before any network is up."""
    yield File(path=_RULES, content=ruleset(cloud, host))
    yield File(path=_UNIT, content=_unit())
    # Debian's nftables.service flushes all rules when it starts or reloads; this drop-in restores ours.
    load = f"-/usr/sbin/nft -f {_RULES}"
    yield Directory(path=_NFTABLES_DROP_INS)
    yield File(
        path=f"{_NFTABLES_DROP_INS}/fournines.conf", content=f"[Service]\nExecStartPost={load}\nExecReload={load}\n"
    )
    yield Unit(name=UNIT, reads=(_UNIT,), reload_reads=(_RULES,))


def loaded(cloud: Cloud, host: Host) -> Step:
    """The step that restores flushed rules: after `nft flush ruleset` the unit is still active."""
    return Step(
        name="load the firewall",
        host=host.name,
        done=Command.shell(
            f"nft list table {_TABLE} | grep -qF {_rendered(cloud, host)[0]}", awaits="the firewall rules to be loaded"
        ),
        run=Command(argv=("systemctl", "reload-or-restart", UNIT), timeout=30),
        timeout=5,
    )


def ruleset(cloud: Cloud, host: Host) -> str:
    """The file for `nft -f`, which loads it atomically."""
    return _rendered(cloud, host)[1]


@per_cloud
def _rendered(cloud: Cloud, host: Host) -> tuple[str, str]:
    """The rules' digest, and their file."""
    rules = _rules(cloud, host)
    digest = hashlib.sha256("\n".join(rules).encode()).hexdigest()[:16]
    body = "\n    ".join(rules)
    return digest, (
        "# Written by fournines: input rules for this host.\n"
        f"table {_TABLE}\ndelete table {_TABLE}\n"
        f'table {_TABLE} {{\n    comment "{digest}"\n    {body}\n}}\n'
    )


@per_cloud
def _management(cloud: Cloud) -> str:
    return _subnets(_cidrs(cloud, "management"))


@per_cloud
def _sets_of_all_hosts(cloud: Cloud) -> tuple[str, ...]:
    return (
        *_addresses("cluster", (host.management for host in cloud.hosts)),
        *_addresses("links", (str(address) for host in cloud.hosts for address in host.addresses.values())),
    )


def _rules(cloud: Cloud, host: Host) -> list[str]:
    own, network = host.management, _management(cloud)
    if moving := [disk.address for disk in disks_of(cloud) if host in disk.hosts]:
        own = f"{{ {', '.join([own, *moving])} }}"
    voters = [*cloud.having("control"), *(each.tie_breaker for each in cloud.services.values() if each.tie_breaker)]
    voting = ", ".join(dict.fromkeys(each.management for each in voters))
    ports = [each.port for each in listeners(cloud, host)]
    # Also without `internal.tls`: the apply that turns it off reaches the load balancers after the firewall.
    ports += [Port(one.tls_port) for it in cloud.services.values() if host in it.hosts for one in it.endpoints]
    control = (*cloud.having("control"), *(cells.controllers(cloud, host.cell) if host.cell else ()))
    return [
        *_addresses("control", dict.fromkeys(other.management for other in control)),
        *_sets_of_all_hosts(cloud),
        *([] if host.container else _untracked(ports)),
        "chain input {",
        "    type filter hook input priority filter; policy drop;",
        "    iif lo accept",
        "    ct state established,related accept",
        "    meta l4proto { icmp, ipv6-icmp } accept",
        *_public_vips(cloud, host, ports),
        *sshd_access.nft_rules(cloud, host, _set((port.number, port.number) for port in _ssh(cloud, host))),
        *_accepted(ports, "everybody", ""),
        "    # Accept the management address only on its own interface, whatever the source address.",
        f"    ip daddr {own} fib daddr . iif type != local counter drop",
        *_accepted(ports, "routed", f"ip daddr {own} "),
        *_accepted(ports, "public", f"{_internal_sources(cloud)}ip daddr {cloud.vip} "),
        *_accepted(ports, "internal", f"ip saddr @cluster ip daddr {cloud.vip} "),
        *_accepted(ports, "control", f"ip saddr @control ip daddr {own} "),
        *_accepted(ports, "voters", f"ip saddr {{ {voting} }} ip daddr {own} "),
        *_accepted(ports, "cluster", f"ip saddr @cluster ip daddr {own} "),
        *_accepted(ports, "links", "ip saddr @links "),
        *_accepted(ports, "management", f"ip saddr {network} ip daddr {own} "),
        "    # Reject only new connections: the kernel itself resets packets of unknown ones.",
        f"    ip saddr {network} tcp flags & (fin | syn | rst | ack) != syn accept",
        f"    ip saddr {network} meta l4proto tcp counter reject with tcp reset",
        "    counter",
        "}",
    ]


def _untracked(ports: Iterable[Port]) -> Iterable[str]:
    """Tunnels would take a conntrack entry for each connection of a guest, and Corosync must survive a full table."""
    for rule in _accepted((port for port in ports if port.protocol == "udp"), "links", "ip saddr @links "):
        for hook in ("prerouting", "output"):
            yield from (f"chain {hook} {{", f"    type filter hook {hook} priority raw;")
            yield from (rule.replace("accept", "notrack"), "}")


def _accepted(ports: Iterable[Port], reach: Reach, match: str) -> list[str]:
    """One rule per protocol for all ports of that reach. The rules are stateless: see the module docstring."""
    numbers: dict[str, set[tuple[int, int]]] = {}
    for port in ports:
        if port.reach == reach:
            numbers.setdefault(port.protocol, set()).add((port.number, port.last or port.number))
    return [f"    {match}{protocol} dport {{ {_set(found)} }} accept" for protocol, found in sorted(numbers.items())]


def _set(ranges: Iterable[tuple[int, int]]) -> str:
    return ", ".join(str(first) if first == last else f"{first}-{last}" for first, last in sorted(ranges))


def _addresses(name: str, addresses: Iterable[str]) -> list[str]:
    # nft rejects an empty list of elements.
    listed = ", ".join(addresses)
    return [f"set {name} {{", "    type ipv4_addr", *([f"    elements = {{ {listed} }}"] if listed else []), "}"]


def _unit() -> str:
    # Modelled on Debian's nftables.service, and ordered after it, since that flushes all rules when it starts.
    # The conntrack sysctl exists only once rules use conntrack; lab hosts share their machine's value.
    # Any change to this text, even to a comment, restarts the unit, which briefly removes the rules.
    return f"""[Unit]
Description=Firewall: who may open a connection to this host
DefaultDependencies=no
Wants=network-pre.target
Before=network-pre.target shutdown.target
After=nftables.service
Conflicts=shutdown.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/nft -f {_RULES}
# There once rules ask for connections; a lab's hosts have their machine's.
ExecStartPost=-/bin/sh -c '[ -w {_CONNTRACK_SYSCTL} ] && echo {_CONNTRACK_MAX} >{_CONNTRACK_SYSCTL}'
ExecReload=/usr/sbin/nft -f {_RULES}
ExecStop=/usr/sbin/nft delete table {_TABLE}

[Install]
WantedBy=sysinit.target
"""
