"""Nova's control plane: API, metadata, conductor, scheduler, console proxy; cells v2 with cell0 and one cell."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import cast

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.steps import Command, Obstacle, Step
from fournines.services import Options, Remark, Said
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import pools as ceph_pools
from fournines.services.instance_ha.onhost.instance_ha_rule import MAINTAINED
from fournines.services.openstack.common import admin_steps, removed_hosts
from fournines.services.openstack.common import database as _database
from fournines.services.openstack.common import oslo as _oslo
from fournines.services.openstack.common.base import BUS, NEEDS, Api, OpenStack, Worker
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.sizing import sizes
from fournines.services.supervision import stale_heartbeats
from fournines.services.tls import authority_file
from fournines.state import Vault

_CONF = "/etc/nova/nova.conf"
_CELL0 = "00000000-0000-0000-0000-000000000000"
_CONSOLE = 6080
_CONSOLES = 128
"""Of one proxy. It has a process for each, and no limit of its own: one customer could take a controller's memory."""
_DEFAULT_ZONE = "nova"
PAUSED = 3
"""By its hypervisor: a guest's `power_state`."""


class NovaOptions(Options):
    api_processes: PositiveInt | None = None
    """Each serves one request at a time: Nova's API has green threads, not real ones. Default: 2 to 16, by the
    controllers' cores and memory; 1 in a lab."""
    metadata_processes: PositiveInt | None = None
    """Each serves one request at a time. Default: 1 to 16; 1 in a lab."""
    conductor_workers: PositiveInt | None = None
    """Default: 1 to 8; 1 in a lab."""
    scheduler_workers: PositiveInt | None = None
    """Default: 1 to 8; 1 in a lab."""


class Nova(OpenStack):
    """Facts: disabled (compute hosts that get no new guests -> the reason that was given), silent (as `_unheard` has
    it), errors (host -> how many guests in error are there), stranded (host that left the spec -> how many guests are
    there)."""

    name = user = "nova"
    needs = (
        *NEEDS,
        BUS,
        *ceph.NEEDS,
        Needs("placement", "any"),
        Needs("glance", "any", soft=True),
        Needs("neutron", "any", soft=True),
        Needs("cinder", "any", soft=True),
    )
    endpoints = (
        Endpoint("nova", 8774, "/v2.1", "compute"),
        # Network hosts pass on what guests ask.
        Endpoint("nova-metadata", 8775, public=False),
        # It forks for each connection.
        Endpoint(
            "nova-novncproxy",
            _CONSOLE,
            "/vnc_auto.html",
            # The page itself would be cut off after its first words, with a line in the log each time.
            check="HEAD /vnc_auto.html",
            check_every_s=10,
            idle_s=3600,
            keep_alive=True,
        ),
    )
    oslo = ("nova.conf", "oslo.cache", "oslo.limit", "oslo.privsep", *_oslo.DAEMONS)
    packages = ("nova-api", "nova-conductor", "nova-scheduler", "nova-consoleproxy")
    masked = ("nova-serialproxy.service", "nova-spicehtml5proxy.service")
    options = NovaOptions
    database = Database(
        service="nova",
        schemas=("nova_api", "nova", "nova_cell0"),
        package="nova-common",
        conf=_CONF,
        # Cell0 has the schema of every cell: copied, which takes seconds and not half a minute.
        migrate="nova-manage api_db sync && nova-manage db sync --local_cell",
        # By its mapping, it upgrades cell0 too.
        upgrade="nova-manage api_db sync && nova-manage db sync",
        copies={"nova": "nova_cell0"},
        # It exits with 1 when there was something to remove.
        purge="nova-manage db archive_deleted_rows --all-cells --until-complete --purge"
        f' --before "$(date -I -d-{_database.KEPT_DAYS}days)"; test $? -le 1',
    )
    heartbeat = ("nova.services", "last_seen_up")
    log_units = tuple(
        f"nova-{each}.service" for each in ("api", "api-metadata", "conductor", "scheduler", "novncproxy", "purge")
    )
    jobs = ("nova-purge.service",)
    helpers = ("nova-novncproxy.service",)

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return _database.facts(
            "its hosts",
            cloud,
            host,
            disabled="SELECT host, COALESCE(disabled_reason, '') FROM nova.services"
            " WHERE `binary` = 'nova-compute' AND disabled AND NOT deleted",
            silent=f"{stale_heartbeats.query(*self.heartbeat, cloud.timers.service_down)} AND NOT deleted",
            errors="SELECT COALESCE(host, 'no host'), COUNT(*) FROM nova.instances"
            " WHERE vm_state = 'error' AND NOT deleted GROUP BY host",
            paused="SELECT host, COUNT(*) FROM nova.instances WHERE vm_state = 'active' AND task_state IS NULL"
            f" AND power_state = {PAUSED} AND NOT deleted GROUP BY host",
            stranded="SELECT host, COUNT(*) FROM nova.instances WHERE NOT deleted"
            f" AND host NOT IN ({removed_hosts.names(cloud, 'nova-compute')}) GROUP BY host",
        )

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        yield from stale_heartbeats.remarks(self.name, facts)
        told = _database.told(facts[self.name])
        for host, reason in sorted(told.get("disabled", {}).items()):
            if not reason.startswith(MAINTAINED):
                yield Remark(f"nova: {host} is given no new guests, for somebody disabled it: {reason or 'no reason'}")
        if errors := told.get("errors"):
            where = ", ".join(f"{number} on {host}" for host, number in sorted(errors.items()))
            yield Remark(f"guests in error: {where}: openstack server list --all-projects --status ERROR")
        for host, number in sorted(told.get("paused", {}).items()):
            guests = f"{number} guests on {host} stand still, paused by their hypervisor, and nobody asked for that"
            which = "openstack server list --all-projects --status ACTIVE --power-state paused"
            yield Remark(f"{guests}: {which}; `virsh domstate --reason ID` there says why")
        for host, number in sorted(told.get("stranded", {}).items()):
            guests = f"{number} guests are on {host}, which is no compute host by the cloud file, and cannot be started"
            which = f"openstack server list --all-projects --host {host}"
            yield Remark(f"{guests}: openstack server evacuate moves each; {which}")

    def apis(self, cloud: Cloud) -> Iterable[Api]:
        options = self._options(cloud)
        yield Api(
            unit="nova-api",
            endpoint="nova",
            application="/usr/bin/nova-api-wsgi",
            processes=options.api_processes or sizes(cloud).nova_api_processes,
            threads=1,
            first="GET /v2.1/servers/detail",
        )
        yield Api(
            unit="nova-api-metadata",
            endpoint="nova-metadata",
            application="/usr/bin/nova-metadata-wsgi",
            processes=options.metadata_processes or sizes(cloud).metadata_processes,
            threads=1,
        )

    def capacity(self, cloud: Cloud, endpoint: str) -> int | None:
        return _CONSOLES if endpoint == "nova-novncproxy" else super().capacity(cloud, endpoint)

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        for name, count in self._workers(cloud).items():
            yield Worker(unit=f"nova-{name}", command=f"/usr/bin/nova-{name} --config-file={_CONF}", processes=count)
        yield Worker(unit="nova-novncproxy", command=f"/usr/bin/nova-novncproxy --config-file={_CONF}", notifies=False)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        if ceph.used(cloud):
            # Guests' disks; who is on a compute host uses them. Images too: a guest's is cloned to there while it runs.
            # Else Nova suspends the guest until all of its disk has been copied to the host's own.
            pools, caps = [ceph_pools.VMS], ceph.rbd_caps("vms", "volumes", "images")
            yield ceph.provide(cloud, vault, self.name, pools=pools, users={"client.nova": caps})
        yield _map_cells(cloud)
        yield _forget(cloud, vault)
        if not cloud.having("compute"):
            yield aggregates(cloud, vault)

    def obstacles(self, cloud: Cloud, vault: Vault) -> Iterable[Obstacle]:
        yield from _still_there(cloud)
        yield from _zones(cloud)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        workers, own = self._workers(cloud), daemon(cloud, host, vault)
        return {
            _CONF: {
                "DEFAULT": own["DEFAULT"],
                "api_database": _database.oslo_options(cloud, vault, self.name, "nova_api"),
                "database": _database.oslo_options(cloud, vault, self.name),
                "cache": {
                    "enabled": True,
                    "backend": "oslo_cache.memcache_pool",
                    "memcache_servers": _oslo.MEMCACHED,
                    "memcache_dead_retry": _oslo.CACHE_DEAD_S,
                    "memcache_socket_timeout": 1.0,
                },
                # Else it leaves out guests whose database it does not reach, as if there were none.
                "api": {"list_records_by_skipping_down_cells": False},
                "conductor": {"workers": workers["conductor"]},
                "scheduler": {"workers": workers["scheduler"], "discover_hosts_in_cells_interval": 60},
                "keystone_authtoken": _oslo.auth_token(cloud, vault, self.name),
                **own,
                "neutron": {
                    **own["neutron"],
                    "service_metadata_proxy": True,
                    "metadata_proxy_shared_secret": vault.password("nova metadata"),
                },
                "vnc": {"novncproxy_host": host.management, "novncproxy_port": _CONSOLE, **own["vnc"]},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **_oslo.messaging(cloud),
            }
        }

    def _workers(self, cloud: Cloud) -> Mapping[str, int]:
        options, default = self._options(cloud), sizes(cloud).workers
        return {"conductor": options.conductor_workers or default, "scheduler": options.scheduler_workers or default}

    def _options(self, cloud: Cloud) -> NovaOptions:
        return NovaOptions.model_validate(cloud.services[self.name].options)


def daemon(cloud: Cloud, host: Host, vault: Vault) -> Sections:
    """What each of Nova's daemons is told, on controllers and on compute hosts; the broker aside."""
    user = Nova.name
    return {
        "DEFAULT": {
            "use_stderr": True,
            "my_ip": host.management,
            "host": host.name,
            "transport_url": _oslo.transport_url(cloud, vault, user),
            "state_path": "/var/lib/nova",
            "report_interval": cloud.timers.service_report,
            "service_down_time": cloud.timers.service_down,
            "rpc_response_timeout": cloud.timers.rpc_response,
        },
        "service_user": {"send_service_user_token": True, **_oslo.login(cloud, vault, user)},
        "placement": _oslo.client(cloud, vault, user),
        "glance": {"region_name": cloud.region, "cafile": authority_file(cloud), "num_retries": 3},
        "neutron": _oslo.client(cloud, vault, user),
        "cinder": {
            **_oslo.login(cloud, vault, user),
            "os_region_name": cloud.region,
            "catalog_info": "volumev3::internalURL",
        },
        "vnc": {
            "novncproxy_base_url": cloud.public_url("nova-novncproxy"),
            "server_listen": host.management,
            "server_proxyclient_address": host.management,
        },
        "oslo_concurrency": {"lock_path": "/run/lock/nova"},
    }


def _map_cells(cloud: Cloud) -> Step:
    """Cell0 and the one cell, by templates that each daemon fills from its own nova.conf: no password is in them."""
    brokers = len(cloud.services["rabbitmq"].hosts)
    numbers = [""] if brokers == 1 else [str(number) for number in range(1, brokers + 1)]
    members = ",".join(f"{{username{n}}}:{{password{n}}}@{{hostname{n}}}:{{port{n}}}" for n in numbers)
    database = "{scheme}://{username}:{password}@{hostname}:{port}"
    cells = {
        "cell0": (_CELL0, "none:///", f"{database}/nova_cell0?{{query}}"),
        cloud.cell: ("UUID()", f"{{scheme}}://{members}/{{path}}", f"{database}/{{path}}?{{query}}"),
    }
    wanted = " OR ".join(
        f"(name = '{name}' AND transport_url = '{transport}' AND database_connection = '{connection}')"
        for name, (_, transport, connection) in cells.items()
    )
    made = "".join(
        f"UPDATE cell_mappings SET transport_url = '{transport}', database_connection = '{connection}'"
        f" WHERE name = '{name}';"
        "INSERT INTO cell_mappings (created_at, uuid, name, transport_url, database_connection, disabled)"
        f" SELECT NOW(), {uuid if uuid == 'UUID()' else repr(uuid)}, '{name}', '{transport}', '{connection}', FALSE"
        f" FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM cell_mappings WHERE name = '{name}');"
        for name, (uuid, transport, connection) in cells.items()
    )
    return Step(
        name="map cell0 and the cell",
        host=cloud.services["galera"].hosts[0].name,
        when="before",
        done=_database.sql(
            "the cells", f"USE nova_api; SELECT count(*) FROM cell_mappings WHERE {wanted}", str(len(cells))
        ),
        run=_database.write(f"USE nova_api; {made}"),
    )


def _forget(cloud: Cloud, vault: Vault) -> Step:
    """Not a compute host on which guests were: they are missed."""
    control = removed_hosts.rows(cloud, "s.id", "nova.services", "last_seen_up", Nova.name)
    compute = removed_hosts.rows(cloud, "s.id", "nova.services", "last_seen_up", "nova-compute")
    query = (
        f"{control} AND s.`binary` <> 'nova-compute' UNION {compute} AND s.`binary` = 'nova-compute'"
        " AND NOT EXISTS (SELECT 1 FROM nova.instances i WHERE i.host = s.host AND i.deleted = 0)"
    )
    return admin_steps.step(
        cloud,
        vault,
        name="have Nova forget hosts that left",
        done=admin_steps.alike("Nova to have no daemons elsewhere", [query]),
        program="nova_forget.py",
        nova=admin_steps.url(cloud, Nova.name),
        query=query,
    )


def _still_there(cloud: Cloud) -> Iterable[Obstacle]:
    """Hosts that left, or have another role now, and do not know it: others would refuse what they send."""
    down = cloud.timers.service_down
    hosts = removed_hosts.working(cloud, "nova.services", "last_seen_up", down, "nova-compute", "nova-compute")
    # Running or paused.
    guests = "SELECT COUNT(*) FROM nova.instances i WHERE i.host = s.host AND i.deleted = 0 AND i.power_state IN (1, 3)"
    yield from _database.obstacles(
        cloud,
        "SELECT CONCAT(host, ' is no compute host by the cloud file, and Nova uses it: it has ', guests, ' guests')"
        f" FROM (SELECT s.host, s.disabled, ({guests}) guests FROM {hosts} AND s.deleted = 0) there"
        " WHERE guests > 0 OR NOT disabled",
        "guests there would be without their networks and disks. Put it back into the file; nines maintain HOST moves "
        f"them; then switch it off, take it out of the file, and run this again after {down} s. One that has lost only "
        "a role: see docs/maintenance.md",
    )
    hosts = removed_hosts.working(cloud, "nova.services", "last_seen_up", down, "nova-scheduler", Nova.name)
    yield from _database.obstacles(
        cloud,
        f"SELECT CONCAT(s.host, ' is no controller by the cloud file, and works as one') FROM {hosts}"
        " AND s.deleted = 0",
        f"switch it off, and run this again after {down} s. To have it do other work, install it anew",
    )


def _zones(cloud: Cloud) -> Iterable[Obstacle]:
    """Nova leaves guests in the availability zone that they began in."""
    zones = {host.rack: host.zone for host in cloud.hosts if host.rack}
    wanted = " ".join(f"WHEN '{rack}' THEN '{zone or _DEFAULT_ZONE}'" for rack, zone in sorted(zones.items()))
    if wanted:
        yield from _database.obstacles(
            cloud,
            f"SELECT CONCAT('the rack ', a.name, ' has guests in the zone ', COALESCE(m.value, '{_DEFAULT_ZONE}'))"
            " FROM nova_api.aggregates a LEFT JOIN nova_api.aggregate_metadata m ON m.aggregate_id = a.id"
            f" AND m.key = 'availability_zone' WHERE COALESCE(m.value, '{_DEFAULT_ZONE}') <> CASE a.name {wanted} END"
            " AND EXISTS (SELECT 1 FROM nova_api.aggregate_hosts h JOIN nova.instances i ON i.host = h.host"
            " AND i.deleted = 0 WHERE h.aggregate_id = a.id)",
            "Nova changes no zone that has guests: leave the rack's `zone` as it was, or empty its hosts first",
        )


def aggregates(cloud: Cloud, vault: Vault) -> Step:
    """A host aggregate for each rack, with its availability zone; Nova's own default zone needs no word."""
    racks: dict[str, dict[str, object]] = {}
    for host in cloud.hosts:
        if host.rack:
            zone = None if host.zone == _DEFAULT_ZONE else host.zone
            compute = [other.name for other in cloud.having("compute") if other.rack == host.rack]
            racks[host.rack] = {"zone": zone, "hosts": compute}
    queries = ["SELECT 0 WHERE FALSE"]
    for rack, wanted in racks.items():
        zone = f"'{wanted['zone']}'" if wanted["zone"] else "NULL"
        names = ", ".join(f"'{name}'" for name in ("", *cast("list[str]", wanted["hosts"])))
        # One row for whatever differs: no such aggregate, another zone, a known host that it lacks or should not have.
        queries += [
            f"SELECT 1 FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM nova_api.aggregates WHERE name = '{rack}')",
            "SELECT 1 FROM nova_api.aggregates a LEFT JOIN nova_api.aggregate_metadata m ON m.aggregate_id = a.id"
            f" AND m.key = 'availability_zone' WHERE a.name = '{rack}' AND NOT (m.value <=> {zone})",
            "SELECT 1 FROM nova.services s WHERE s.binary = 'nova-compute' AND s.deleted = 0"
            f" AND s.host IN ({names}) AND s.host NOT IN (SELECT h.host FROM nova_api.aggregate_hosts h"
            f" JOIN nova_api.aggregates a ON a.id = h.aggregate_id WHERE a.name = '{rack}')",
            "SELECT 1 FROM nova_api.aggregate_hosts h JOIN nova_api.aggregates a ON a.id = h.aggregate_id"
            f" WHERE a.name = '{rack}' AND h.host NOT IN ({names})",
        ]
    return admin_steps.step(
        cloud,
        vault,
        name="make host aggregates of the racks",
        done=admin_steps.alike("aggregates", queries),
        program="nova_aggregates.py",
        nova=admin_steps.url(cloud, Nova.name),
        racks=racks,
    )
