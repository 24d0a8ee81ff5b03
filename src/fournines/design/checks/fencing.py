"""Fencing (STONITH): whether a failed host can be confirmed off, so that its singleton resources can fail over.

The VIP is not such a resource: it moves without fencing.

Pacemaker fences controllers, and compute hosts are fenced before evacuation. Storage and network hosts are never
fenced: Ceph's monitors and VRRP do not need it. A lab's virtual BMCs share neither power nor network path with their
hosts, so labs are not checked.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from ipaddress import IPv4Address

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed, verb
from fournines.design.checks._parts import KEYS, Part, affected, single_dependencies
from fournines.design.predict.racks import unfenceable_racks
from fournines.model.cloud import Bmc, Cloud, Host

_SOURCE = "Pacemaker Explained, chapter Fencing"

NONE = Code(
    "FENCE-NONE",
    "error",
    "a controller cannot be fenced",
    "An unresponsive host may still be running. The VIP moves anyway, but Pacemaker restarts singleton resources "
    "(instance HA, an active-backup volume manager or database) elsewhere only after fencing (STONITH) confirms that "
    "the host is off. Without a BMC it waits for an operator, and a partly failed host may go on answering for the "
    "VIP. If no host has a fence device, Pacemaker starts no resources at all, so the VIP never comes up.",
    "Add a `bmc` to each controller: address, username, password_file, and `system` or `protocol: ipmi`.",
)
COMPUTE = Code(
    "FENCE-COMPUTE",
    "warning",
    "compute hosts cannot be fenced",
    "A guest may be evacuated only when its host is confirmed off. Otherwise two copies of the VM write to the same "
    "disk and corrupt its file system. Without fencing, the guests of an unresponsive host stay down until an operator "
    "intervenes. A host fails four times a year (MTTF in Dantas 2012: hardware 8760 h, OS 2893 h); with 100 hosts that "
    "is once a day.",
    "Add a `bmc` to each compute host: address, username, password_file, and `system` or `protocol: ipmi`.",
)
FEED = Code(
    "FENCE-FEED",
    "warning",
    "a BMC shares its host's only power feed",
    "When that feed fails, the host and its BMC lose power together. Power loss looks the same as a network failure, "
    "so fencing cannot confirm that the host is off, and neither guests nor instance HA fail over. "
    f"{_SOURCE}: at least one fence device must not share power with its target. This is the most common gap in IPMI "
    "and Redfish fencing, because a BMC draws power from its host's supply.",
    "Give the host a second feed (`feeds` on the host or its rack), or power the BMC from another one (`bmc.feeds`).",
)
PATH = Code(
    "FENCE-PATH",
    "error",
    "a BMC shares its host's network path",
    "Fencing is needed when a host is unreachable. If its BMC uses the same network path, fencing fails at exactly "
    f"that moment, and failover blocks until the path is restored. {_SOURCE}: fence devices must depend neither on "
    "their target nor on the cluster network. About 5 % of top-of-rack switches fail per year (Gill et al. 2011).",
    "Give the BMC its own address, and a switch that its host does not depend on (`bmc.switches`).",
)
NAMED = Code(
    "FENCE-NAME",
    "note",
    "fencing depends on DNS",
    "A BMC's name is resolved when its host must be fenced, and the DNS server may have failed with that host, its "
    "switch or its rack. If the DNS server is a guest of this cloud, the result can be a deadlock: its evacuation "
    "waits for fencing, which waits for DNS. `/etc/hosts` lists the cloud's hosts, but not their BMCs.",
    "Put an IP address in `bmc.address` if the BMC's certificate covers it, or run DNS outside this cloud.",
)
SHARED = Code(
    "FENCE-SHARED",
    "note",
    "BMCs share one switch or feed",
    "An out-of-band network with a single switch is common, and its failure alone causes no outage. But no host can "
    "be fenced until it is repaired, so guests and instance HA do not fail over from the next host that fails. Such a "
    "double failure is rare if the first one is noticed: a switch is down for about an hour once in twenty years "
    "(Gill et al. 2011).",
    "Monitor it and treat its failure as an outage, or move some BMCs to a second out-of-band switch.",
)
RACK = Code(
    "FENCE-RACK",
    "note",
    "the guests of a lost rack wait for an operator",
    "A rack that loses all power takes its BMCs with it. From outside, that looks the same as a network partition, "
    "in which the guests still run. Instance HA cannot confirm that their hosts are off, so it evacuates none "
    "of them, however much room the other racks have.",
    "Have someone on call who can verify that the hosts are off and run `nines lost HOST`. Tell customers to spread "
    "their guests over racks.",
)
IPMI = Code(
    "FENCE-IPMI",
    "warning",
    "an IPMI BMC is on one of the cloud's networks",
    "IPMI 2.0 sends a hash of an account's password to whoever asks for it, before any authentication "
    "(CVE-2013-4786). Every machine on that network, and on an external or provider network every guest, can guess "
    "the password offline, and then power off all hosts that share it. Redfish has no such flaw.",
    "Move the BMC to an out-of-band network that only controllers and operators reach, or use Redfish. Use random "
    "passwords of 16 to 20 characters.",
)


class Fencing(Check):
    name = "fencing"
    codes = (NONE, COMPUTE, FEED, PATH, NAMED, SHARED, RACK, IPMI)

    def check(self, design: Design) -> Iterable[Finding]:
        if not design.cloud.profile.production_checks:
            return
        controllers = _controllers(design)
        controller_names = {host.name for host in controllers}
        computes = [host for host in design.cloud.having("compute") if host.name not in controller_names]
        yield from _unfenced(design, controllers)
        yield from _unfenced_computes(computes)
        yield from _same_power(design, controllers, computes)
        yield from _same_address(design.cloud)
        yield from _dns_names([*controllers, *computes])
        yield from _same_switch(design, controllers, computes)
        yield from _shared(controllers, computes)
        yield from _same_rack(design.cloud)
        yield from _exposed_ipmi(design.cloud)


def _controllers(design: Design) -> Sequence[Host]:
    """The controllers that need fencing. A single controller has no peer to fence it or to take over."""
    hosts = design.hosts_of("pacemaker")
    return hosts if len(hosts) > 1 else ()


def _unfenced(design: Design, controllers: Sequence[Host]) -> Iterable[Finding]:
    lacking = [host for host in controllers if host.bmc is None]
    if not lacking:
        return
    names = _names(lacking)
    every = len(lacking) == len(controllers)
    if every:
        effect = (
            f"without any fence device Pacemaker starts nothing, so the VIP never comes up. {_client_impact(design)}"
        )
    else:
        lost = verb(lacking, "it", "one of them")
        effect = f"if {lost} fails it cannot be fenced, and {_blocked_failover(design)}"
    yield NONE.found(
        names,
        f"{names} {verb(lacking, 'has', 'have')} no bmc: {effect}",
        ("hosts", lacking[0].name, "bmc"),
        fix=_give_bmc(lacking),
        severity="error" if every else "warning",
    )


def _unfenced_computes(computes: Sequence[Host]) -> Iterable[Finding]:
    lacking = [host for host in computes if host.bmc is None]
    if lacking:
        yield COMPUTE.found(
            _names(lacking),
            f"{_names(lacking)} {verb(lacking, 'has', 'have')} no bmc: the guests of an unresponsive host cannot be "
            "evacuated without risking two writers on one disk, so they stay down until an operator intervenes.",
            ("hosts", lacking[0].name, "bmc"),
            fix=_give_bmc(lacking),
        )


def _give_bmc(hosts: Sequence[Host]) -> str:
    each = verb(hosts, "it", "each of them")
    return f"give {each} a `bmc`, such as hosts.{hosts[0].name}.bmc: address, system, username, password_file"


def _same_power(design: Design, controllers: Sequence[Host], computes: Sequence[Host]) -> Iterable[Finding]:
    for control, hosts in ((True, controllers), (False, computes)):
        for part, exposed in _shared_with_bmc(hosts, "feed").items():
            one = exposed[0].name
            yield FEED.found(
                f"{_names(exposed)} on {part}",
                f"{_names(exposed)} {verb(exposed, 'and its BMC are', 'and their BMCs are')} powered only by "
                f"{part}: if it fails, {verb(exposed, 'the host', 'they')} cannot be fenced, and "
                + (_blocked_failover(design) if control else "guests cannot be evacuated."),
                ("hosts", one, "bmc", "feeds"),
                fix=f"add a second feed to hosts.{one}.feeds, or set hosts.{one}.bmc.feeds to a separate feed",
            )


def _same_rack(cloud: Cloud) -> Iterable[Finding]:
    if racks := unfenceable_racks(cloud):
        yield RACK.found(
            f"{verb(racks, 'rack', 'racks')} {listed(racks)}",
            "a rack fails together with its BMCs, so its compute hosts cannot be fenced. Their guests stay down until "
            "an operator confirms that the hosts are off.",
            ("racks", racks[0]),
        )


def _same_address(cloud: Cloud) -> Iterable[Finding]:
    """BMCs whose address belongs to a host of the cloud, or is the VIP."""
    owners: dict[str, str] = {cloud.vip: "the VIP"}
    for host in cloud.hosts:
        owners[host.name] = host.name
        owners |= {str(address): host.name for address in host.addresses.values()}
        if host.ssh is not None:
            owners.setdefault(host.ssh.address, host.name)
    wrong = [(host, host.bmc) for host in cloud.hosts if host.bmc is not None and host.bmc.address in owners]
    if not wrong:
        return
    texts = [f"{host.name}'s at {bmc.address}, which is {_owner(host, owners[bmc.address])}" for host, bmc in wrong]
    one = wrong[0][0].name
    yield PATH.found(
        f"BMC of {_names([host for host, _ in wrong])}",
        f"a BMC must stay reachable when its host is down, but {verb(wrong, 'this one uses', 'these use')} a host's "
        "address: "
        f"{'; '.join(texts[:3])}{f'; and {len(texts) - 3} more' if len(texts) > 3 else ''}. "
        "While that host is down, fencing fails and singleton resources do not fail over.",
        ("hosts", one, "bmc", "address"),
        fix=f"set hosts.{one}.bmc.address to the BMC's own address, preferably on an out-of-band network",
    )


def _dns_names(hosts: Sequence[Host]) -> Iterable[Finding]:
    named = [host for host in hosts if host.bmc and re.search("[g-z-]", host.bmc.address.lower())]
    if named:
        yield NAMED.found(
            f"BMC of {_names(named)}",
            f"{_names(named)} can be fenced only while DNS works: a DNS server that fails with a host, or runs as a "
            "guest on it, blocks failover from that host",
            ("hosts", named[0].name, "bmc", "address"),
            # IPMI has no certificate that could require the name.
            fix="put an IP address in `bmc.address`" if all(map(_has_ipmi, named)) else "",
        )


def _has_ipmi(host: Host) -> bool:
    return host.bmc is not None and host.bmc.protocol == "ipmi"


def _exposed_ipmi(cloud: Cloud) -> Iterable[Finding]:
    exposed: dict[str, list[Host]] = {}
    for host in filter(_has_ipmi, cloud.hosts):
        if network := _network(cloud, host):
            exposed.setdefault(network, []).append(host)
    for network, hosts in exposed.items():
        yield IPMI.found(
            f"BMC of {_names(hosts)}",
            f"any machine on the {network} network can fetch the IPMI password hash of {_names(hosts)}, guess the "
            "password offline, and cut the power",
            ("hosts", hosts[0].name, "bmc", "address"),
        )


def _owner(host: Host, owner: str) -> str:
    return "its host's own" if owner == host.name else owner if owner == "the VIP" else f"{owner}'s"


def _same_switch(design: Design, controllers: Sequence[Host], computes: Sequence[Host]) -> Iterable[Finding]:
    for control, hosts in ((True, controllers), (False, computes)):
        for part, exposed in _shared_with_bmc(hosts, "switch").items():
            inside = sorted({name for host in exposed if (name := _network(design.cloud, host)) is not None})
            one = exposed[0].name
            yield PATH.found(
                f"{_names(exposed)} on {part}",
                f"{_names(exposed)} {verb(exposed, 'and its BMC are', 'and their BMCs are')} reachable only via {part}"
                + (f", the BMC on the cloud's own {listed(inside)} network" if inside else "")
                + f": if it fails, {verb(exposed, 'the host', 'they')} cannot be fenced, and "
                + (_blocked_failover(design) if control else "guests cannot be evacuated."),
                ("hosts", one, "bmc", "switches"),
                fix=f"set hosts.{one}.bmc.switches to the BMC's out-of-band switch, or add a second switch to "
                f"hosts.{one}.switches",
                severity="warning",
            )


def _shared(controllers: Sequence[Host], computes: Sequence[Host]) -> Iterable[Finding]:
    """A switch or feed that all BMCs, or those of several controllers, depend on while their hosts do not."""
    fenced = [(host, host.bmc) for host in (*controllers, *computes) if host.bmc is not None]
    behind: dict[Part, list[Host]] = {}
    for host, bmc in fenced:
        for part in _bmc_dependencies(host, bmc):
            behind.setdefault(part, []).append(host)
    for part, hosts in sorted(behind.items()):
        every = len(hosts) == len(fenced)
        several = len(hosts) > 1 and (every or len([host for host in hosts if host in controllers]) > 1)
        if not several or any(part in single_dependencies(host) for host in hosts):
            continue
        yield SHARED.found(
            str(part),
            f"the BMCs of {_names(hosts)} all depend on {part}. Its failure alone causes no outage, but until it is "
            f"repaired {'no host' if every else 'none of these'} can be fenced, so guests and singleton resources do "
            "not fail over.",
            ("hosts", hosts[0].name, "bmc", KEYS[part.kind]),
            fix=f"monitor {part} and repair it promptly, or move some BMCs to another one (bmc.{KEYS[part.kind]})",
        )


def _shared_with_bmc(hosts: Iterable[Host], kind: str) -> Mapping[Part, list[Host]]:
    """Feed or switch -> the hosts that fail with it together with their BMC."""
    found: dict[Part, list[Host]] = {}
    for host in hosts:
        if host.bmc is None:
            continue
        for part in {*single_dependencies(host)}.intersection(_bmc_dependencies(host, host.bmc)):
            if part.kind == kind:
                found.setdefault(part, []).append(host)
    return found


def _bmc_dependencies(host: Host, bmc: Bmc) -> Iterable[Part]:
    """The BMC's feed and switch, if it has only one of that kind."""
    feeds = host.feeds if bmc.feeds is None else bmc.feeds
    switches = host.switches if bmc.switches is None else bmc.switches
    if len(feeds) == 1:
        yield Part("feed", feeds[0])
    if len(switches) == 1:
        yield Part("switch", switches[0])


def _network(cloud: Cloud, host: Host) -> str | None:
    """The cloud network that contains the BMC's address; None if there is none or the address is a DNS name."""
    try:
        address = IPv4Address(host.bmc.address) if host.bmc else None
    except ValueError:
        return None
    subnets = [(name, subnet.cidr) for name, each in cloud.networks.items() for subnet in each.subnets]
    subnets += [(name, each.cidr) for name, each in cloud.provider_networks.items()]
    return next((name for name, cidr in subnets if address is not None and address in cidr), None)


def _client_impact(design: Design) -> str:
    """A sentence on the client impact when Pacemaker starts no resources."""
    moved = [
        name
        for name, placement in design.cloud.services.items()
        if placement.strategy.supervisor == "pacemaker" and placement.hosts
    ]
    return f"Without {listed(moved)}, clients lose {listed(affected(design.cloud, moved))}."


def _blocked_failover(design: Design) -> str:
    """The end of a sentence on the services that cannot fail over from an unfenced controller."""
    blocked = [
        name
        for name, placement in design.cloud.services.items()
        if placement.strategy.supervisor == "pacemaker" and placement.failover and placement.failover.fenced
        if placement.hosts
    ]
    if not blocked:
        return "it may go on answering for the VIP alongside the new holder."
    clients = affected(design.cloud, blocked)
    effect = f" Meanwhile clients lose {listed(clients)}." if clients else ""
    return f"{listed(blocked)} {verb(blocked, 'does', 'do')} not fail over until an operator intervenes.{effect}"


def _names(hosts: Iterable[Host]) -> str:
    return listed(host.name for host in hosts)
