"""Designate's default pool of name servers, and the zones that the cloud itself owns."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable
from ipaddress import IPv4Address

from fournines.model.cloud import Cloud
from fournines.model.steps import Command, Step
from fournines.programs import on_host
from fournines.services.bind import service as bind
from fournines.services.bind.service import PORT
from fournines.services.openstack.common import admin_steps, database
from fournines.services.openstack.designate.options import NAME, options_of
from fournines.state import Vault

FILE = "/etc/designate/pools.yaml"
_MAX_REVERSE_ZONES = 256
"""Of one network. Neutron creates further ones when it needs them."""


def ns_names(cloud: Cloud) -> list[str]:
    default = (f"{host.name}.{host.domain or 'fournines.internal'}" for host in cloud.services["bind"].hosts)
    return [f"{name}." for name in options_of(cloud).name_servers or default]


def described(cloud: Cloud) -> dict[str, object]:
    """The entry of pools.yaml. Its description has a digest of the rest."""
    servers = [{"host": host.management, "port": PORT} for host in cloud.services["bind"].hosts]
    primaries = [{"host": host.management, "port": bind.MDNS_PORT} for host in cloud.services[NAME].hosts]
    pool: dict[str, object] = {
        "name": "default",
        "ns_records": [{"hostname": name, "priority": at} for at, name in enumerate(ns_names(cloud), 1)],
        "nameservers": servers,
        "targets": [{"type": "bind9", "masters": primaries, "options": server} for server in servers],
        "catalog_zone": {"catalog_zone_fqdn": bind.CATALOG, "catalog_zone_refresh": 60},
    }
    digest = hashlib.sha256(json.dumps(pool).encode()).hexdigest()[:16]
    return {**pool, "description": f"BIND on the controllers ({digest})"}


def reverse_zones(cloud: Cloud) -> list[str]:
    """One for each /24 of the external networks, as Neutron names them."""
    blocks = [
        block
        for each in cloud.provider_networks.values()
        if each.external
        for block in range(int(each.cidr[0]), int(each.cidr[-1]) + 1, 256)[:_MAX_REVERSE_ZONES]
    ]
    return sorted({f"{IPv4Address(block).reverse_pointer.partition('.')[2]}." for block in blocks})


def steps(cloud: Cloud, vault: Vault) -> Iterable[Step]:
    query = f"SELECT count(*) FROM designate.pools WHERE description = '{described(cloud)['description']}'"
    argv = ("runuser", "-u", NAME, "--", "python3", "-I", "-", FILE)
    yield Step(
        name="update the pool of name servers",
        host=database.hosts(cloud)[0].name,
        # Workers cache the pool, so their rolling restart must follow.
        when="started",
        done=database.sql("the pool of name servers", query, "1"),
        run=Command(argv=argv, stdin=on_host("designate_pool.py"), timeout=600),
    )
    # Created in advance: a customer who took a reverse zone first would own the PTR records of all floating IPs.
    zones = [bind.CANARY, *reverse_zones(cloud)]
    query = (
        f"SELECT count(DISTINCT name) FROM designate.zones z WHERE name IN ({', '.join(map(repr, zones))})"
        f" AND deleted = '0' AND (name != '{bind.CANARY}' OR EXISTS"
        " (SELECT 1 FROM designate.recordsets r WHERE r.zone_id = z.id AND r.name = z.name AND r.type = 'A'))"
    )
    yield admin_steps.step(
        cloud,
        vault,
        name="create the reverse zones and the canary zone",
        done=database.sql("the cloud's own zones", query, str(len(zones))),
        program="designate_zones.py",
        timeout=900,
        designate=admin_steps.url(cloud, NAME),
        email=options_of(cloud).hostmaster,
        zones=zones,
        records={bind.CANARY: bind.CANARY_ADDRESS},
    )
