"""Nova's control plane: API, metadata, conductor, scheduler, console proxy; cell0 and the first cell.

Its conductors serve the first cell, and are the superconductors of all others (`cell.py`).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import cast

from pydantic import PositiveInt

from fournines.model import cells
from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.protocols import Upgradable, Validated
from fournines.model.resources import File, Resource
from fournines.model.steps import Command, PreflightCheck, Step
from fournines.programs import on_host
from fournines.services import Certificate, FactsByHost, Options, StatusLine, Upgrade
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import pools as ceph_pools
from fournines.services.openstack import barbican
from fournines.services.openstack.common import admin_steps, database, oslo
from fournines.services.openstack.common.base import BUS, NEEDS, OpenStack, Worker, WsgiApp, wsgi_module
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.oslo import DAEMONS, Sections
from fournines.services.openstack.neutron.service import NeutronOptions
from fournines.services.openstack.nova import (
    cell_mappings,
    cell_status,
    consoles,
    departures,
    flavors,
    migrations,
    pci,
    scheduling,
)
from fournines.services.pacemaker import managed
from fournines.services.protocols import Monitored, Networked
from fournines.services.sizing import sizes
from fournines.services.tls import api_authority_file
from fournines.state import Vault

CONF = "/etc/nova/nova.conf"
_API_PROGRAM = "/usr/local/lib/fournines/nova_api.py"
_CONSOLE_PORT = 6080
MAX_CONSOLES = 128
"""Per proxy. It forks for each console without any limit, so one tenant could exhaust a controller's memory."""
_DEFAULT_ZONE = "nova"
PAUSED = cell_status.PAUSED
# It forks for each connection.
CONSOLE = Endpoint(
    "nova-novncproxy",
    _CONSOLE_PORT,
    "/vnc_auto.html",
    # A GET would be cut off after the first bytes, and log an error each time.
    check="HEAD /vnc_auto.html",
    check_factor=5,
    idle_s=3600,
    keep_alive=True,
)
CONSOLE_PROXY = Worker(
    unit="nova-novncproxy",
    command=f"/usr/bin/nova-novncproxy --config-file={CONF}",
    notifies=False,
    # At INFO it logs each console's URL, with the token.
    environment=("OS_DEFAULT__DEFAULT_LOG_LEVELS=nova.console.websocketproxy=WARN,amqp=WARN,sqlalchemy=WARN",),
)
CELLS = Needs("nova-cell", "any", soft=True, first=True, optional=True)
"""Only the members in a cell cannot do without it."""


class NovaOptions(Options):
    api_processes: PositiveInt | None = None
    """Each serves one request at a time, since Nova's API uses green threads rather than native ones. Default: 2 to 16,
    by the controllers' cores and memory; 1 in a lab."""
    metadata_processes: PositiveInt | None = None
    """Each serves one request at a time. Default: 1 to 16; 1 in a lab."""
    conductor_workers: PositiveInt | None = None
    """nova-conductor processes. Default: 1 to 8; 1 in a lab."""
    scheduler_workers: PositiveInt | None = None
    """nova-scheduler processes. Default: 1 to 8; 1 in a lab."""


class Nova(OpenStack, Validated, Upgradable, Monitored, Networked):
    name = user = "nova"
    needs = (
        *NEEDS,
        BUS,
        *ceph.NEEDS,
        Needs("placement", "any"),
        Needs("glance", "any", soft=True),
        Needs("neutron", "any", soft=True),
        Needs("cinder", "any", soft=True),
        barbican.NEEDED,
        CELLS,
    )
    endpoints = (
        Endpoint("nova", 8774, "/v2.1", "compute"),
        # Only the metadata agents on network hosts call it.
        Endpoint("nova-metadata", 8775, public=False),
        CONSOLE,
    )
    oslo = ("nova.conf", "oslo.cache", "oslo.limit", "oslo.privsep", *DAEMONS)
    packages = ("nova-api", "nova-conductor", "nova-scheduler", "nova-consoleproxy")
    masked = ("nova-serialproxy.service", "nova-spicehtml5proxy.service")
    options = NovaOptions
    settings: NovaOptions
    database = Database(
        service="nova",
        schemas=("nova_api", "nova", "nova_cell0"),
        package="nova-common",
        conf=CONF,
        # cell0 has the same schema as any cell. Copying it takes seconds, migrating it half a minute.
        migrate="nova-manage api_db sync && nova-manage db sync --local_cell",
        # This upgrades cell0 too, through its cell mapping.
        upgrade="nova-manage api_db sync && nova-manage db sync",
        copies={"nova": "nova_cell0"},
        # Exit status 1 means that rows were archived.
        purge="nova-manage db archive_deleted_rows --all-cells --until-complete --purge"
        f' --before "$(date -I -d-{RETENTION_DAYS}days)"; test $? -le 1',
    )
    upgrade = Upgrade(
        packages=("nova-",),
        major=31,
        order=70,
        check="nova-status upgrade check",
        together=("nova-conductor.service", "nova-scheduler.service"),
        online="nova-manage db online_data_migrations",
    )
    heartbeat = cell_status.HEARTBEAT
    log_units = tuple(
        f"nova-{each}.service" for each in ("api", "api-metadata", "conductor", "scheduler", "novncproxy", "purge")
    )
    jobs = ("nova-purge.service",)
    helpers = ("nova-novncproxy.service",)

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return cell_status.facts(cloud, host)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        return cell_status.status_lines(cloud, self.name, facts)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        declared = (
            consoles.proxy_certificate(vault),
            migrations.signing_key(vault),
            *super().resources(cloud, host, vault),
        )
        return cell_mappings.resources(cloud, vault, declared, CONF) if cloud.cells else declared

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        return (consoles.CERTIFICATE,)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        options = self.settings
        program = File(path=_API_PROGRAM, content=on_host("nova_api.py"))
        yield WsgiApp(
            unit="nova-api",
            endpoint="nova",
            application=program.path,
            program=program,
            processes=options.api_processes or sizes(cloud).nova_api_processes,
            threads=1,
            warm_up="GET /v2.1/servers/detail",
        )
        yield WsgiApp(
            unit="nova-api-metadata",
            endpoint="nova-metadata",
            application=wsgi_module("nova.wsgi.metadata"),
            processes=options.metadata_processes or sizes(cloud).metadata_processes,
            threads=1,
        )

    def capacity(self, cloud: Cloud, endpoint: str) -> int | None:
        return MAX_CONSOLES if endpoint == "nova-novncproxy" else super().capacity(cloud, endpoint)

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        for name, count in self._workers(cloud).items():
            command = f"/usr/bin/nova-{name} --config-file={CONF}"
            filters = scheduling.own_filters() if name == "scheduler" else None
            yield Worker(unit=f"nova-{name}", command=command, processes=count, program=filters)
        yield CONSOLE_PROXY

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        if ceph.used(cloud):
            # For the compute hosts. Write access to `images` lets Nova snapshot a running guest by cloning. Without
            # it, Nova suspends the guest until its whole disk has been copied to the host.
            pools, caps = [ceph_pools.VMS], ceph.rbd_caps("vms", "volumes", "images")
            yield ceph.provide(cloud, vault, self.name, pools=pools, users={"client.nova": caps})
        yield cell_mappings.step(cloud)
        yield from (departures.delete_services(cloud, vault, cell) for cell in (None, *cloud.cells))
        yield flavors.step(cloud, vault)
        if not cloud.having("compute"):
            yield aggregates(cloud, vault)

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        yield from departures.still_running(cloud, None)
        yield from cell_mappings.preflight_checks(cloud)
        yield from _zone_changes(cloud)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        workers, common = self._workers(cloud), common_sections(cloud, host, vault)
        sections: Sections = {
            "DEFAULT": {
                **common["DEFAULT"],
                "host": managed.host_name(cloud, self.name, host),
                "allow_resize_to_same_host": True,
            },
            "api_database": database.oslo_options(cloud, vault, self.name, "nova_api"),
            "database": database.oslo_options(cloud, vault, self.name),
            "cache": {
                "enabled": True,
                "backend": "oslo_cache.memcache_pool",
                "memcache_servers": oslo.MEMCACHED,
                "memcache_dead_retry": oslo.CACHE_DEAD_S,
                "memcache_socket_timeout": 1.0,
            },
            "conductor": {"workers": workers["conductor"]},
            "scheduler": {
                "workers": workers["scheduler"],
                "discover_hosts_in_cells_interval": 60,
                **scheduling.PREFILTERS,
            },
            **scheduling.sections(cloud),
            **pci.sections(cloud),
            "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
            **{name: section for name, section in common.items() if name != "DEFAULT"},
            # Otherwise a listing silently omits the guests of a cell whose database is unreachable.
            "api": {**common["api"], "list_records_by_skipping_down_cells": False},
            "neutron": {
                **common["neutron"],
                "service_metadata_proxy": True,
                "metadata_proxy_shared_secret": vault.password("nova metadata"),
            },
            "vnc": {**proxy_options(host), **common["vnc"]},
            "oslo_middleware": {"enable_proxy_headers_parsing": True},
            **oslo.messaging(cloud),
        }
        return {CONF: cell_mappings.configured(cloud, sections)}

    def _workers(self, cloud: Cloud) -> Mapping[str, int]:
        options, default = self.settings, sizes(cloud).workers
        return {"conductor": options.conductor_workers or default, "scheduler": options.scheduler_workers or default}


def proxy_options(host: Host) -> oslo.Options:
    return {"novncproxy_host": host.management, "novncproxy_port": _CONSOLE_PORT, **consoles.PROXY_OPTIONS}


def common_sections(cloud: Cloud, host: Host, vault: Vault, user: str = Nova.name) -> Sections:
    """Options of all Nova daemons, on controllers and compute hosts, except those of `oslo.messaging`.

    `user`: the Keystone account."""
    return {
        "DEFAULT": {
            "use_stderr": True,
            "my_ip": host.management,
            "host": host.name,
            "transport_url": oslo.transport_url(cloud, vault, Nova.name, host.cell),
            "state_path": "/var/lib/nova",
            "report_interval": cloud.timers.service_report,
            "service_down_time": cloud.timers.service_down,
            "rpc_response_timeout": cloud.timers.rpc_response,
        },
        # The domain of a guest's name in its metadata and on its config drive. Neutron resolves only its own.
        "api": {"dhcp_domain": _dns_domain(cloud)},
        "service_user": {"send_service_user_token": True, **oslo.login(cloud, vault, user)},
        "placement": oslo.client(cloud, vault, user),
        "glance": {"region_name": cloud.region, "cafile": api_authority_file(cloud), "num_retries": 3},
        "neutron": oslo.client(cloud, vault, user),
        "cinder": {
            **oslo.login(cloud, vault, user),
            "os_region_name": cloud.region,
            "catalog_info": "volumev3::internalURL",
        },
        "vnc": {
            "novncproxy_base_url": cloud.public_url(cells.name_in(CONSOLE.name, host.cell)),
            "server_listen": host.management,
            "server_proxyclient_address": host.management,
        },
        **barbican.client_sections(cloud, vault, user),
        # At its start, a daemon pins RPC to the version of the oldest compute service.
        "upgrade_levels": {"compute": "auto"},
        "oslo_concurrency": {"lock_path": "/run/lock/nova"},
    }


def _dns_domain(cloud: Cloud) -> str:
    neutron = cloud.services.get("neutron")
    return NeutronOptions.model_validate(neutron.options if neutron else {}).dns_domain


def _zone_changes(cloud: Cloud) -> Iterable[PreflightCheck]:
    """Nova refuses to change the availability zone of a host that has guests."""
    zones = {host.rack: host.zone for host in cloud.hosts if host.rack}
    wanted = " ".join(f"WHEN '{rack}' THEN '{zone or _DEFAULT_ZONE}'" for rack, zone in sorted(zones.items()))
    guests = "nova.instances i ON i.host = h.host AND i.deleted = 0"
    if cloud.cells:
        guests = (
            "placement.resource_providers r ON BINARY SUBSTRING_INDEX(r.name, '.', 1) = h.host"
            " JOIN placement.allocations p ON p.resource_provider_id = r.id"
        )
    if wanted:
        yield from database.preflight_checks(
            cloud,
            f"SELECT CONCAT('the rack ', a.name, ' has guests in the zone ', COALESCE(m.value, '{_DEFAULT_ZONE}'))"
            " FROM nova_api.aggregates a LEFT JOIN nova_api.aggregate_metadata m ON m.aggregate_id = a.id"
            f" AND m.key = 'availability_zone' WHERE COALESCE(m.value, '{_DEFAULT_ZONE}') <> CASE a.name {wanted} END"
            f" AND EXISTS (SELECT 1 FROM nova_api.aggregate_hosts h JOIN {guests} WHERE h.aggregate_id = a.id)",
            "Nova cannot change a zone that has guests: restore the rack's `zone`, or empty its hosts first",
        )


def aggregates(cloud: Cloud, vault: Vault) -> Step:
    """The step that maintains one host aggregate per rack. Nova's default zone needs no metadata."""
    racks: dict[str, dict[str, object]] = {}
    for host in cloud.hosts:
        if host.rack:
            zone = None if host.zone == _DEFAULT_ZONE else host.zone
            compute = cast("list[str]", racks.get(host.rack, {}).get("hosts", []))
            compute += [host.name] if "compute" in host.roles else []
            racks[host.rack] = {"zone": zone, "hosts": compute}
    queries = ["SELECT 0 WHERE FALSE"]
    for rack, wanted in racks.items():
        zone = f"'{wanted['zone']}'" if wanted["zone"] else "NULL"
        names = ", ".join(f"'{name}'" for name in ("", *cast("list[str]", wanted["hosts"])))
        # One row per difference: a missing aggregate, another zone, a missing registered host, a surplus host.
        queries += [
            f"SELECT 1 FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM nova_api.aggregates WHERE name = '{rack}')",
            "SELECT 1 FROM nova_api.aggregates a LEFT JOIN nova_api.aggregate_metadata m ON m.aggregate_id = a.id"
            f" AND m.key = 'availability_zone' WHERE a.name = '{rack}' AND NOT (m.value <=> {zone})",
            f"SELECT 1 FROM {cell_mappings.registered(cloud)}"
            f" AND s.host IN ({names}) AND s.host NOT IN (SELECT h.host FROM nova_api.aggregate_hosts h"
            f" JOIN nova_api.aggregates a ON a.id = h.aggregate_id WHERE a.name = '{rack}')",
            "SELECT 1 FROM nova_api.aggregate_hosts h JOIN nova_api.aggregates a ON a.id = h.aggregate_id"
            f" WHERE a.name = '{rack}' AND h.host NOT IN ({names})",
        ]
    return admin_steps.step(
        cloud,
        vault,
        name="create a host aggregate for each rack",
        done=admin_steps.no_differences("the host aggregates", queries),
        program="nova_aggregates.py",
        nova=admin_steps.url(cloud, Nova.name),
        racks=racks,
    )
