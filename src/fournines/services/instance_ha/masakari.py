"""Masakari, which evacuates the guests of a failed host if the cloud file asks for it: `services: {masakari: {}}`.

Instance HA (`onhost/instance_ha.py`) sends the notification, once the host is confirmed off by its BMC, blocklisted in
Ceph and forced down in Nova. Masakari's own monitors are not used. In Debian 13 (19.0) the host monitor has no Redfish
support: it confirms power-off only through `external/ipmi`, and otherwise trusts Pacemaker's offline state. It also
needs compute hosts to be Corosync members or Pacemaker remotes, whose package conflicts with Pacemaker's in the image
that both kinds of hosts share; or it needs Consul, which Debian lacks. The instance monitor would compete with instance
HA, which already restarts crashed guests.

An engine must not resume another engine's work: two engines processing one notification would evacuate a guest twice.
A recovery whose engine died fails when it expires, and instance HA then evacuates the remaining guests.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pydantic import Field

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.protocols import ConfigError, Scheduled, Upgradable, Validated
from fournines.model.steps import Check, Step
from fournines.services import Options, Upgrade
from fournines.services.openstack.common import admin_steps
from fournines.services.openstack.common import database as _database
from fournines.services.openstack.common import oslo as _oslo
from fournines.services.openstack.common.base import BUS, NEEDS, OpenStack, Worker, WsgiApp
from fournines.services.openstack.common.daily_jobs import delete_orphans
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.nova import cell_mappings
from fournines.services.sizing import sizes
from fournines.services.tls import api_authority_file
from fournines.state import Vault

_CONF = "/etc/masakari/masakari.conf"
_SEGMENT = "fournines"


class MasakariOptions(Options):
    api_processes: int | None = Field(default=None, ge=1)
    """API processes; each serves one request at a time. Default 2; 1 on small hosts and in labs."""
    guests_at_a_time: int = Field(default=10, ge=1)
    """Concurrent evacuations for each failed host. The default equals Nova's `max_concurrent_builds`."""
    guest_bound_seconds: int = Field(default=300, ge=180, le=900)
    """Timeout of one evacuation. It must be well above Nova's own timeouts (120 s for port plugging alone)."""


class Masakari(OpenStack, Scheduled, Validated, Upgradable):
    name = user = "masakari"
    by_default = False
    needs = (
        *NEEDS,
        BUS,
        Needs("nova", "any"),
        # A segment only accepts hosts that Nova knows.
        Needs("nova-compute", "any", soft=True, first=True, optional=True),
    )
    # Masakari's pipeline has no health check, but its version list needs neither a token nor the database.
    endpoints = (Endpoint("masakari", 15868, "/v1", "instance-ha"),)
    oslo = ("masakari.conf", "customized_recovery_flow_opts", *_oslo.DAEMONS)
    packages = ("masakari-api", "masakari-engine")
    options = MasakariOptions
    settings: MasakariOptions
    database = Database.of(
        "masakari",
        conf=_CONF,
        migrate="masakari-manage db sync",
        purge=f"masakari-manage db purge --age_in_days {RETENTION_DAYS} && "
        + delete_orphans(_CONF, "vmoves", "notification_uuid", "notifications", "notification_uuid"),
    )
    upgrade = Upgrade(
        packages=("masakari-",), major=19, check="masakari-status upgrade check", together=("masakari-engine.service",)
    )
    log_units = ("masakari-engine.service", "masakari-api.service", "masakari-purge.service")
    jobs = ("masakari-purge.service",)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        if "instance-ha" not in cloud.services:
            text = (
                "services.masakari: needs hosts with the role compute and hosts with the role storage, or an external "
                "Ceph: evacuation requires guest disks on Ceph"
            )
            yield ConfigError(("services", self.name), text)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        yield WsgiApp(
            unit="masakari-api",
            endpoint=self.name,
            application="/usr/bin/masakari-wsgi",
            processes=self.settings.api_processes or sizes(cloud).masakari_processes,
            threads=1,
        )

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        yield Worker(unit="masakari-engine", command=f"/usr/bin/masakari-engine --config-file={_CONF}")

    def health(self, cloud: Cloud, host: Host) -> Check:
        # HAProxy already checks the API continuously.
        return _oslo.broker_connected(cloud, ["masakari-engine.service"])

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        yield _segment(cloud, vault)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        login = _oslo.login(cloud, vault, self.name)
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "host": host.name,
                    "transport_url": _oslo.transport_url(cloud, vault, self.name),
                    "rpc_response_timeout": cloud.timers.rpc_response,
                    # Credentials for Nova.
                    "os_privileged_user_name": login["username"],
                    "os_privileged_user_password": login["password"],
                    "os_privileged_user_tenant": login["project_name"],
                    "os_privileged_user_auth_url": login["auth_url"],
                    "os_user_domain_name": login["user_domain_name"],
                    "os_project_domain_name": login["project_domain_name"],
                    "os_region_name": cloud.region,
                    "nova_ca_certificates_file": api_authority_file(cloud),
                    "nova_catalog_admin_info": "compute:nova:internalURL",
                    **self._timing(cloud),
                },
                # Evacuate every guest, as instance HA does.
                "host_failure": {"evacuate_all_instances": True, "ignore_instances_in_error_state": False},
                # The default first task disables the compute service and waits 180 s for Nova to see it down. It is
                # already forced down, and an existing disabled reason must be preserved.
                "taskflow_driver_recovery_flows": {
                    "host_auto_failure_recovery_tasks": (
                        "pre:['no_op'],main:['prepare_HA_enabled_instances_task'],post:['evacuate_instances_task']"
                    )
                },
                "wsgi": {"api_paste_config": "/etc/masakari/api-paste.ini"},
                "oslo_concurrency": {"lock_path": "/run/lock/masakari"},
                "database": _database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": _oslo.auth_token(cloud, vault, self.name),
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **_oslo.messaging(cloud),
            }
        }

    def _timing(self, cloud: Cloud) -> _oslo.Options:
        """No fixed delay precedes an evacuation, and timeouts are far above normal durations."""
        options = self.settings
        return {
            # By default 3: the fourth guest would wait for the first one's boot.
            "host_failure_recovery_threads": options.guests_at_a_time,
            # By default 90, after which Masakari reports failure for an evacuation that may still be running.
            "wait_period_after_evacuation": options.guest_bound_seconds,
            # Polling interval for each guest. Every poll takes a new token, and no guest waits for the result.
            "verify_interval": 2,
            # By default 180, which would ignore a second failure within that time. Each failure is notified only once.
            "duplicate_notification_detection_interval": 1,
            # No automatic retry of failed or unstarted notifications: three engines would retry at once, and they
            # cannot know whether the host is still off.
            "process_unfinished_notifications_interval": -1,
            # Until a notification expires, instance HA leaves the host's guests to the engine. By default a day.
            "notifications_expired_interval": 3600,
            "check_expired_notifications_interval": 60,
            # By default periodic tasks start up to a minute late.
            "periodic_fuzzy_delay": 5,
        }


def _segment(cloud: Cloud, vault: Vault) -> Step:
    """One failover segment with all compute hosts that Nova knows. Nova's scheduler picks the destinations."""
    names = [host.name for host in cloud.having("compute")]
    listed = ", ".join(f"'{name}'" for name in ("", *names))
    ours = (
        "SELECT h.name FROM masakari.hosts h JOIN masakari.failover_segments s ON s.uuid = h.failover_segment_id"
        f" WHERE h.deleted = 0 AND s.deleted = 0 AND s.name = '{_SEGMENT}'"
    )
    # Finds a missing segment, a missing host, and a surplus host.
    queries = (
        f"SELECT 1 FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM masakari.failover_segments WHERE name = '{_SEGMENT}'"
        " AND deleted = 0 AND recovery_method = 'auto')",
        f"SELECT 1 FROM {cell_mappings.registered(cloud)} AND s.host IN ({listed}) AND s.host NOT IN ({ours})",
        f"{ours} AND h.name NOT IN ({listed})",
    )
    return admin_steps.step(
        cloud,
        vault,
        name="create the failover segment",
        done=admin_steps.no_differences("the segment", queries),
        program="masakari_segment.py",
        nova=admin_steps.url(cloud, "nova"),
        masakari=admin_steps.url(cloud, Masakari.name),
        segment=_SEGMENT,
        hosts=names,
    )
