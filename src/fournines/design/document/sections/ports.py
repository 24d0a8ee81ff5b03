"""The ports that the hosts' firewalls open, and the connections that leave the cloud."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from urllib.parse import urlsplit

from fournines.deploy.firewall import listeners
from fournines.design.document.blocks import Block, Heading, Paragraph, Table, Text
from fournines.design.document.subject import Subject
from fournines.design.document.wording import grouped, where
from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Port, Reach

_REACH: Mapping[Reach, str] = {
    "public": "From clients to the public endpoints",
    "everybody": "From any source to any address",
    "routed": "From any source to the management address",
    "management": "From the management network",
    "internal": "From the cloud's hosts to the VIP",
    "links": "Between hosts, on any shared network",
    "cluster": "Between hosts, on the management network",
    "control": "From controllers, on the management network",
    "host": "Within a host, on 127.0.0.1",
}


def blocks(subject: Subject) -> Iterator[Block]:
    cloud = subject.cloud
    addresses = dict.fromkeys([cloud.public_address, *(str(each.address) for each in cloud.public_vips)])
    yield Paragraph(
        "Each host's firewall is generated from these ports, and refuses new connections to all others. "
        f"Clients connect to {' or '.join(addresses)}, where HAProxy terminates TLS and forwards to a healthy member."
    )
    found = _listening(cloud)
    for reach, title in _REACH.items():
        ports = [
            (service, where(cloud, hosts), port) for (service, port), hosts in found.items() if port.reach == reach
        ]
        rows = [
            (service, _numbers(port for _, _, port in peers), hosts)
            for (service, hosts), peers in grouped(ports, lambda each: (each[0], each[1])).items()
        ]
        if rows:
            yield Heading(title)
            yield Table(("Service", "Ports", "On"), sorted(rows), (24, 42, 34))
        if rows and reach == "everybody":
            yield Paragraph(
                "SSH is closed on external and public networks if nines uses another of the host's addresses."
            )
    yield Heading("To the rest of the site")
    yield Table(("Purpose", "To", "From"), list(_outbound(subject)), (24, 42, 34))
    yield Paragraph("Servers named in a service's own options, such as LDAP or a backup target, are not listed.")


def _listening(cloud: Cloud) -> dict[tuple[str, Port], list[Host]]:
    """Asks the firewall once for each kind of host."""
    members = [{host.name for host in each.hosts} for each in cloud.services.values()]
    kinds = grouped(cloud.hosts, lambda host: (host.ssh and host.ssh.port, *(host.name in each for each in members)))
    found: dict[tuple[str, Port], list[Host]] = {}
    for peers in kinds.values():
        for each in dict.fromkeys(listeners(cloud, peers[0])):
            found.setdefault((each.service, each.port), []).extend(peers)
    return {key: sorted(hosts, key=lambda host: host.index) for key, hosts in found.items()}


def _numbers(ports: Iterable[Port]) -> str:
    return ", ".join(
        f"{port.number}{f'-{port.last}' if port.last else ''}/{port.protocol}"
        for port in sorted(ports, key=lambda port: port.number)
    )


def _outbound(subject: Subject) -> Iterator[Sequence[Text]]:
    cloud, source = subject.cloud, subject.cloud.package_source
    for port, hosts in grouped(cloud.hosts, lambda host: host.bmc and f"{host.bmc.port}/{host.bmc.transport}").items():
        if port:
            yield "Fencing and power", f"BMCs of {where(cloud, hosts)}, {port}", "controllers, the operator's machine"
    if cloud.ntp:
        yield "Time", f"{', '.join(cloud.ntp)}, 123/udp", "all hosts"
    mirrors = [source.mirror, source.security_mirror, source.openstack.mirror if source.openstack else None]
    # Only host and port: a URL may hold a password.
    servers = [urlsplit(url).netloc.rpartition("@")[2] for url in ([source.proxy] if source.proxy else mirrors) if url]
    yield "Packages", ", ".join(dict.fromkeys(servers)) or "the hosts' apt sources", "all hosts"
    for name, placement in cloud.services.items():
        if not placement.hosts and placement.strategy in subject.design.services[name].strategies:
            # The other external services are parts of a cluster, such as Ceph's OSDs.
            parts = {name, *(each for each in cloud.services if each.startswith(f"{name}-"))}
            users = [each for each in cloud.services.values() if any(need.target in parts for need in each.needs)]
            clients = {host.name for each in users for host in each.hosts}
            yield name, "the external cluster", where(cloud, [host for host in cloud.hosts if host.name in clients])
