"""Designate. Deployed only if the cloud file names it: `services: {designate: {}}`. Its name servers are `bind`.

The API, designate-central, designate-worker and designate-mdns are active on every controller. No change reaches the
name servers without designate-producer, of which one runs at a time (`onhost/etcd_leader.py`). Upstream's way, a tooz
group that shares the zones, does not survive an outage of etcd: a member whose lease has expired never rejoins. And
uncoordinated producers could give two versions of a zone the same serial, which is the time in seconds.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import replace
from ipaddress import IPv4Network

from fournines.model import regions
from fournines.model.cloud import Cloud, Endpoint, Failover, Host, Needs
from fournines.model.ports import Port
from fournines.model.protocols import FailsOver, Scheduled, Upgradable
from fournines.model.resources import File, Resource, Unit, User
from fournines.model.steps import Step
from fournines.model.strategies import ACTIVE_ACTIVE
from fournines.model.visible import Visible
from fournines.programs import on_host
from fournines.services import Upgrade
from fournines.services.bind import service as bind
from fournines.services.bind.service import MDNS_PORT
from fournines.services.etcd import service as etcd
from fournines.services.openstack.common import database, oslo
from fournines.services.openstack.common.base import NEEDS, OpenStack, Worker, WsgiApp, single_process_worker
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import DAEMONS, Sections
from fournines.services.openstack.designate import egress, pool
from fournines.services.openstack.designate.options import NAME, DesignateOptions, options_of
from fournines.services.protocols import Networked, Predicted, TempestPlugin, TempestSections
from fournines.services.tls import authority_file
from fournines.state import Vault

LEASE_S = 21
"""The TTL of the active producer's lease. `Timers.producer_failover` counts on it."""
_CONF = "/etc/designate/designate.conf"
_LOCKS = "/etc/designate/coordination.conf"
"""A file of its own, which the producer does not read."""
_LEADER = "/usr/local/lib/fournines/etcd_leader.py"
_WORKER = "/usr/local/lib/fournines/designate_worker.py"
_ACTIVE = ("designate-central", "designate-worker", "designate-mdns")
_PRODUCER = "designate-producer"


class Designate(OpenStack, Scheduled, FailsOver, Upgradable, Networked, Predicted, TempestPlugin):
    name = user = NAME
    by_default = False
    administers = False
    strategies = (ACTIVE_ACTIVE,)
    # Even a read is an RPC call.
    needs = (
        *NEEDS,
        Needs("rabbitmq", "majority"),
        Needs("etcd", "majority", changes=True),
        Needs("bind", changes=True),
    )
    failover = Failover("producer_failover")
    endpoints = (Endpoint(NAME, 9001, "", "dns"),)
    ports = (Port(MDNS_PORT), Port(MDNS_PORT, "udp"))
    oslo = ("designate.conf", *DAEMONS)
    visible = (Visible("dns-change", "DNS changes", "create", (Needs("designate"),), changes=True, before="dashboard"),)
    database_connections = 25
    packages = ("designate-api", *_ACTIVE, _PRODUCER, *etcd.CLIENT_PACKAGES)
    options = DesignateOptions
    database = Database.of(
        NAME,
        conf=_CONF,
        # The shell drops an inherited variable with a colon in its name.
        migrate='env "OS_STORAGE:SQLALCHEMY__CONNECTION=$OS_DATABASE__CONNECTION" designate-manage database sync',
        # The name servers ignore a zone whose serial is not above the one that they have.
        after_restore="UPDATE designate.zones SET increment_serial = 1 WHERE deleted = '0' AND type != 'SECONDARY'",
        converted=("service_statuses",),
    )
    tempest_package, tempest_area = "designate_tempest_plugin", "dns"
    upgrade = Upgrade(
        packages=("designate-",),
        major=20,
        check="designate-status upgrade check",
        together=("designate-central.service",),
    )
    log_units = tuple(f"{unit}.service" for unit in ("designate-api", _PRODUCER, *_ACTIVE))

    def tempest_settings(self, cloud: Cloud, prefix: str, endpoint: str, free: IPv4Network) -> TempestSections:
        found: TempestSections = {}
        found["dns"] = {
            "endpoint_type": endpoint,
            "nameservers": tuple(bind.addresses(cloud).values()),
            "build_interval": 3,
            # The cleanup recognizes the tests' TLDs and blacklists by it.
            "tld_suffix": f"{prefix}.test",
        }
        found["dns_feature_enabled"] = dict.fromkeys(
            ("enforce_new_defaults", "api_v2_root_recordsets", "api_v2_quotas"), True
        )
        return found

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        yield self.api(cloud, "/usr/bin/designate-api-wsgi", warm_up="GET /v2/zones")

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        arguments, processes = f"--config-file={_CONF} --config-file={_LOCKS}", options_of(cloud).workers or 1
        if _single_process(cloud):
            active = [single_process_worker(_ACTIVE[0], "designate_daemons.py", arguments)]
        else:
            central, worker, mdns = (
                Worker(unit=unit, command=f"/usr/bin/{unit} {arguments}", processes=processes) for unit in _ACTIVE
            )
            launcher = File(path=_WORKER, content=on_host("designate_worker.py"))
            worker = replace(worker, command=f"/usr/bin/python3 {_WORKER} {arguments}", program=launcher)
            active = [central, worker, replace(mdns, listens=False)]
        yield from (replace(each, precondition=egress.LOAD) for each in active)
        lease = f"https://127.0.0.1:{etcd.PORT} {authority_file(cloud)} {etcd.CLIENT_FILE} {_PRODUCER} {LEASE_S}"
        yield Worker(
            unit=_PRODUCER,
            command=f"/usr/bin/python3 -IS {_LEADER} {lease} /usr/bin/{_PRODUCER} --config-file={_CONF}",
            program=File(path=_LEADER, content=on_host("etcd_leader.py")),
            notifies=False,
            listens=False,
        )

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        return self.log_units[:-2] if _single_process(cloud) else self.log_units

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield User(name=self.user, groups=(etcd.GROUP,))
        yield File(path=pool.FILE, content=json.dumps([pool.described(cloud)], indent=1) + "\n")
        yield from egress.resources(cloud)
        for resource in super().resources(cloud, host, vault):
            if isinstance(resource, Unit) and resource.name.startswith(_ACTIVE):
                yield replace(resource, reads=(*resource.reads, pool.FILE, egress.RULES))
            else:
                yield resource

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        yield from pool.steps(cloud, vault)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        options, servers = options_of(cloud), len(cloud.services["bind"].hosts)
        workers = {"workers": options.workers or 1}
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "host": host.name,
                    "transport_url": oslo.transport_url(cloud, vault, NAME),
                    "rpc_response_timeout": cloud.timers.rpc_response,
                    # How long the name servers answer without Designate. The default is one day.
                    "default_soa_expire": 14 * 86400,
                    # While a name server is down, each change occupies a worker's thread for up to two minutes.
                    "executor_thread_pool_size": 256,
                },
                "service:api": {"api_base_uri": f"{cloud.public_url(NAME)}/"},
                "service:central": {**workers, "managed_resource_email": options.hostmaster},
                "service:mdns": {**workers, "listen": f"{host.management}:{MDNS_PORT}", "tcp_recv_timeout": 5},
                "service:worker": {
                    **workers,
                    # A change waits for its subtasks in this same pool, which would deadlock if changes could fill it.
                    "threads": 1024,
                    # All but one. By default, every change ends in ERROR while one server is down.
                    "threshold_percentage": 100 * max(1, servers - 1) // servers,
                    "poll_retry_interval": 5,
                    "poll_max_retries": 6,
                    # This only decides when a PENDING change is retried. Each query has a fixed timeout of 10 s.
                    "poll_timeout": 10,
                },
                "producer_task:worker_periodic_recovery": {"interval": 60},
                "heartbeat_emitter": {"heartbeat_interval": 60},
                "network_api:neutron": {
                    "endpoint_type": "internalURL",
                    "ca_certificates_file": authority_file(cloud),
                    # Otherwise a list of PTR records asks the Neutron of every region, and fails with any of them.
                    **({"endpoints": f"{cloud.region}|{cloud.url('neutron')}"} if regions.peers(cloud) else {}),
                },
                # Migrations read the first section, and daemons the second.
                "storage:sqlalchemy": {"connection": database.url(cloud, vault, NAME)},
                "database": database.oslo_options(cloud, vault, NAME),
                "keystone_authtoken": oslo.auth_token(cloud, vault, NAME),
                "oslo_policy": {"enforce_new_defaults": True},
                "oslo_concurrency": {"lock_path": "/run/lock/designate"},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **oslo.messaging(cloud),
            },
            _LOCKS: {"coordination": {"backend_url": etcd.tooz_url(cloud)}},
        }


def _single_process(cloud: Cloud) -> bool:
    return cloud.profile.resource_patches and options_of(cloud).workers is None
