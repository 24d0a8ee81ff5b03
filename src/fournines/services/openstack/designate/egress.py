"""Keeps Designate's connections inside the cloud.

A customer names the primaries of a secondary zone, and a controller then connects to that address and port. No policy
rule or option of Designate restricts them. nftables admits only the listed primaries and the cloud's own servers, and
`designate_transfers.py` keeps transfers off the latter.
"""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import IPv4Address, collapse_addresses

from fournines.model.cloud import Cloud
from fournines.model.resources import Directory, File, Resource
from fournines.services.openstack.common import database, oslo, outbound
from fournines.services.openstack.designate.options import NAME, options_of
from fournines.services.openstack.patches.onhost.designate_transfers import PRIMARIES

RULES = "/etc/fournines/designate-egress.nft"
LOAD = f"/usr/sbin/nft -f {RULES}"
_TABLE = "inet fournines_designate"
_DROP_INS = "/etc/systemd/system/nftables.service.d"


def resources(cloud: Cloud) -> Iterable[Resource]:
    """The daemons' units must run `LOAD` before they start."""
    yield File(path=RULES, content=ruleset(cloud))
    option = "services.designate.transfer_from"
    yield outbound.rules_file(cloud, PRIMARIES, option=option, networks=options_of(cloud).transfer_from, endpoints=())
    # Debian's nftables.service flushes all rules.
    yield Directory(path=_DROP_INS)
    yield File(path=f"{_DROP_INS}/designate.conf", content=f"[Service]\nExecStartPost=-{LOAD}\nExecReload=-{LOAD}\n")


def ruleset(cloud: Cloud) -> str:
    allowed = "".join(f"        {match} accept\n" for match in dict.fromkeys(_destinations(cloud)))
    return f"""table {_TABLE}
delete table {_TABLE}
table {_TABLE} {{
    chain destinations {{
{allowed}        counter reject
    }}
    chain output {{
        type filter hook output priority filter; policy accept;
        meta skuid "{NAME}" ct state new jump destinations
    }}
}}
"""


def _destinations(cloud: Cloud) -> Iterable[str]:
    own = ["127.0.0.1", cloud.vip, *(host.management for host in cloud.having("control"))]
    # A primary's serial is queried over UDP.
    yield from (f"ip daddr {{ {', '.join(own)} }} {match}" for match in ("meta l4proto tcp", "udp dport 53"))
    server, (brokers, broker_port) = database.django_server(cloud), oslo.brokers(cloud)
    for address, port in ((str(server["HOST"]), server["PORT"]), *((each, broker_port) for each in brokers)):
        if address in own:
            continue
        try:
            yield f"ip daddr {IPv4Address(address)} tcp dport {port}"
        except ValueError:
            # An external server's name may resolve to any address.
            yield from (f"tcp dport {port}", "udp dport 53")
    for subnet in collapse_addresses(options_of(cloud).transfer_from):
        yield f"ip daddr {subnet} meta l4proto {{ tcp, udp }} th dport 53"
