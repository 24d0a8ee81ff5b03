"""Cinder: block storage.

Every controller runs the API and a scheduler, and cinder-volume if there is Ceph or a backend in the cloud file.
With active-active, all cinder-volume daemons form one cluster and take their locks in etcd. With active-backup, for
drivers that do not support clustering, Pacemaker runs a single one. A volume belongs either to the cluster or to that
single daemon, so the strategy cannot change once there are volumes. With `moves: all` the other daemons run beside it,
and lock files replace etcd.

Backups go to another pool of the same Ceph cluster: they survive the loss of a volume, not of the cluster.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from typing import Literal

from pydantic import Field, PositiveInt, field_validator

from fournines.model.cloud import Cloud, Endpoint, Host, Needs, Strategy
from fournines.model.protocols import ConfigError, FailsOver, Upgradable, Validated
from fournines.model.resources import Resource, User
from fournines.model.steps import Command, Disruption, PreflightCheck, Step
from fournines.services import FactsByHost, StatusLine, Upgrade
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import pools as ceph_pools
from fournines.services.etcd import service as etcd
from fournines.services.openstack import barbican, cinder_backends, cinder_jobs, cinder_types, host_roles
from fournines.services.openstack.common import database, oslo, removed_hosts, scratch
from fournines.services.openstack.common.base import (
    BUS,
    NEEDS,
    ApiOptions,
    OpenStack,
    Worker,
    WsgiApp,
    single_process_removal,
    single_process_worker,
    wsgi_module,
)
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.oslo import DAEMONS, Sections
from fournines.services.openstack.nova import guest_keys
from fournines.services.pacemaker import managed
from fournines.services.protocols import Monitored
from fournines.services.supervision import stale_heartbeats
from fournines.state import Vault

_CONF = "/etc/cinder/cinder.conf"
_LOCK_FILES = "file:///run/lock/cinder"
_CACHE_OWNER = "cinder-image-cache"


class CinderOptions(ApiOptions):
    threads: PositiveInt = 16
    """Threads of each API process. Enough that some stay free while others wait for an unresponsive scheduler."""
    moves: Literal["volume", "all"] = "volume"
    """For the strategy active-backup: only cinder-volume, or all daemons together. Then Cinder needs no etcd, which two
    controllers cannot keep available."""
    backends: Mapping[str, Mapping[str, str]] = Field(default_factory=dict[str, Mapping[str, str]])
    """Backend name -> its options in cinder.conf, including `volume_driver`. For an RBD backend in the cloud's own
    Ceph, the pool (`rbd_pool`), the Ceph user (`rbd_user`) and the libvirt secret are created."""
    conversion_gigabytes: scratch.Gigabytes | None = None
    """Room for the images that are being converted to or from volumes, reserved on each controller's system disk.
    Default: a quarter of its free space beyond 10 GiB, from 0.25 to 100; in a container 4, in memory."""

    @field_validator("backends")
    @classmethod
    def _require_driver(cls, value: Mapping[str, Mapping[str, str]]) -> Mapping[str, Mapping[str, str]]:
        if missing := [name for name, options in value.items() if "volume_driver" not in options]:
            raise ValueError(f"{missing[0]}: volume_driver is required, such as cinder.volume.drivers.nfs.NfsDriver")
        return value


class Cinder(OpenStack, FailsOver, Validated, Upgradable, Monitored):
    """Facts: `silent` (see `stale_heartbeats.query`)."""

    name = user = "cinder"
    needs = (*NEEDS, BUS, *etcd.NEEDS, *ceph.NEEDS, barbican.NEEDED)
    endpoints = (Endpoint("cinder", 8776, "/v3", "volumev3", also=(("block-storage", "/v3"),)),)
    oslo = ("cinder", "oslo.privsep", barbican.CLIENT_OSLO, *DAEMONS)
    moved = ("cinder-volume.service",)
    packages = (
        *("cinder-api", "cinder-backup", "cinder-scheduler", "cinder-volume"),
        *(*ceph.CLIENT_PACKAGES, *etcd.CLIENT_PACKAGES),
    )
    heartbeat = ("cinder.services", "updated_at")
    masked = ("tgt.service",)
    options = CinderOptions
    settings: CinderOptions
    database = Database.of(
        "cinder",
        conf=_CONF,
        migrate="cinder-manage db sync",
        purge=f"cinder-manage db purge {RETENTION_DAYS}",
        after_restore=cinder_jobs.ENABLE_BACKUPS,
        # The migration converts more, but MariaDB refuses to change a text column that is part of a foreign key.
        converted=(
            *("quotas", "quota_classes", "quota_usages", "reservations"),
            *("encryption", "driver_initiator_data", "image_volume_cache_entries"),
        ),
    )
    upgrade = Upgrade(
        packages=("cinder-",),
        major=26,
        order=50,
        check="cinder-status upgrade check",
        online="cinder-manage db online_data_migrations",
    )
    log_units = tuple(f"cinder-{each}.service" for each in ("api", "scheduler", "volume", "backup", "purge"))
    jobs = ("cinder-purge.service",)
    helpers = ("cinder-backup.service",)

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return (*cinder_backends.packages(cloud), *scratch.packages(cloud, self.name))

    def needs_for(self, strategy: Strategy, options: Mapping[str, object]) -> Iterable[Needs]:
        together = strategy.moves and options["moves"] == "all"
        return (need for need in self.needs if not together or need.target != "etcd")

    def supervised(self, cloud: Cloud) -> bool:
        only_volume = cloud.services[self.name].strategy.moves and self.settings.moves == "volume"
        return not only_volume and cloud.services[self.name].strategy.supervisor == "pacemaker"

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        if self.settings.moves == "all" and not cloud.services[self.name].strategy.moves:
            yield ConfigError(
                ("services", self.name, "moves"), "services.cinder.moves: requires `strategy: active-backup`"
            )
        taken = {ceph.pool_name(cloud, pool.name) for pool in ceph_pools.STANDARD if pool.name not in _DEFAULT_POOLS}
        yield from cinder_backends.validate(cloud, taken)

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        stale = stale_heartbeats.query(*self.heartbeat, cloud.timers.service_down)
        return database.facts("Cinder's service list", cloud, host, silent=f"{stale} AND NOT deleted")

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        yield from stale_heartbeats.status_lines(self.name, facts, cloud.name)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        yield self.api(cloud, wsgi_module("cinder.wsgi.api"), warm_up="GET /v3/volumes/detail")

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        for unit in ("cinder-scheduler", *(["cinder-backup"] if ceph.used(cloud) else [])):
            yield Worker(unit=unit, command=f"/usr/bin/{unit} --config-file={_CONF}")
        # cinder-volume forks one process per backend, and exits at once without any.
        if backends := self._backends(cloud):
            arguments = f"--config-file={_CONF}"
            if cloud.profile.resource_patches and len(backends) == 1:
                yield single_process_worker("cinder-volume", "cinder_volume.py", arguments)
            else:
                command = f"/usr/bin/cinder-volume {arguments}"
                yield Worker(unit="cinder-volume", command=command, processes=len(backends))

    def oslo_groups(self, cloud: Cloud) -> Iterable[tuple[str, str]]:
        # `backend` has `backend_host`, which cinder-volume reads from the backend's own section.
        return ((backend, group) for backend in self._backends(cloud) for group in ("backend_defaults", "backend"))

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield User(name="cinder", groups=(etcd.GROUP,))
        yield from host_roles.policy(self.name)
        resources = super().resources(cloud, host, vault)
        if self._backends(cloud):
            resources = scratch.CONVERSION.added_to(resources, host, self.settings.conversion_gigabytes)
        yield from resources
        yield from single_process_removal(cloud, "cinder_volume.py")

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        if self._backends(cloud):
            yield from map(scratch.CONVERSION.step, cloud.services[self.name].hosts)
        # Under Pacemaker, cinder-volume registers with the cloud's name as its host.
        gone = removed_hosts.stale(cloud, "s.binary, s.host", "cinder.services", "updated_at", self.name)
        gone += f" AND SUBSTRING_INDEX(s.host, '@', 1) <> '{cloud.name}'"
        gone += f" UNION {cinder_types.removed_services(cloud)}"
        remove = f'su -s /bin/sh {self.user} -c "cinder-manage service remove $daemon $host" </dev/null'
        forget = f'mariadb -N -B -e "$1" | while read -r daemon host; do {remove}; done'
        yield Step(
            name="remove Cinder services of undeclared hosts",
            host=database.hosts(cloud)[0].name,
            done=database.sql("stale Cinder services to be deleted", f"SELECT count(*) FROM ({gone}) gone", "0"),
            run=Command(argv=("sh", "-ec", forget, "sh", gone), timeout=300),
        )
        if ceph.used(cloud):
            yield cinder_types.encrypted_step(cloud, vault)
            yield from cinder_types.multiattach_steps(cloud, vault)
            yield cinder_types.step(cloud, vault)

    def long_jobs(self, cloud: Cloud, host: Host, reason: str) -> Iterable[Disruption]:
        if ceph.used(cloud):
            yield cinder_jobs.backups(cloud, host, reason)
        # Last, since it goes on taking new jobs.
        if self._backends(cloud):
            yield cinder_jobs.volumes(cloud, host)

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        clustered = not cloud.services[self.name].strategy.moves
        others = f"cluster_name IS NULL AND host LIKE '{cloud.name}@%'" if clustered else "cluster_name IS NOT NULL"
        yield from database.preflight_checks(
            cloud,
            "SELECT CONCAT(COUNT(*), ' volumes were created under another strategy and would become unmanageable') FROM"
            f" cinder.volumes WHERE deleted = 0 AND {others} HAVING COUNT(*) > 0",
            f"restore the previous services.{self.name}.strategy",
        )
        yield from cinder_types.preflight_checks(cloud)
        yield from _foreign_users(cloud, vault)
        for key, path in cinder_backends.operator_files(cloud):
            for host in cloud.services[self.name].hosts:
                message = f"{path} ({key}) is missing on {host.name}"
                remedy = "put the file on every controller, readable by the user cinder"
                yield PreflightCheck(
                    host=host.name,
                    found=Command.shell('test ! -e "$1" && printf "%s\\n" "$2"', "sh", path, message),
                    remedy=remedy,
                )

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        backends = self._backends(cloud)
        clustered = not cloud.services[self.name].strategy.moves
        # Clustered daemons share their volumes. A single daemon keeps one host name wherever it runs.
        cluster: oslo.Options = {"cluster": cloud.name} if clustered else {}
        backend_host: oslo.Options = {} if clustered else {"backend_host": cloud.name}
        for name, rbd in cinder_backends.in_own_ceph(cloud).items():
            # Compute hosts look up the Ceph key by this UUID.
            secret = guest_keys.current(vault, rbd.user, rbd.secret_uuid).uuid
            login = {"rbd_user": ceph.login(cloud, vault, rbd.user), "rbd_secret_uuid": secret}
            backends = {**backends, name: {**backends[name], **login}}
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "my_ip": host.management,
                    "host": managed.host_name(cloud, self.name, host),
                    **cluster,
                    "transport_url": oslo.transport_url(cloud, vault, self.name),
                    "enabled_backends": list(backends),
                    "rpc_response_timeout": cloud.timers.rpc_response,
                    "report_interval": cloud.timers.service_report,
                    "service_down_time": cloud.timers.service_down,
                    "state_path": "/var/lib/cinder",
                    "glance_api_servers": cloud.url("glance"),
                    # All backends serve all of Nova's zones, so a volume may be requested in any of them.
                    "allow_availability_zone_fallback": True,
                    # The owner of the image-volume cache. Cinder never looks these IDs up in Keystone.
                    "cinder_internal_tenant_project_id": _CACHE_OWNER,
                    "cinder_internal_tenant_user_id": _CACHE_OWNER,
                    **(_backup(cloud, vault) if ceph.used(cloud) else {}),
                    **cinder_types.scheduler_options(cloud),
                    # A starting scheduler sends no heartbeat until a backend has reported or a minute has passed.
                    **({} if backends else {"scheduler_driver_init_wait_time": 1}),
                },
                "database": database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                "service_user": {"send_service_user_token": True, **oslo.login(cloud, vault, self.name)},
                "nova": {"interface": "internal", **oslo.client(cloud, vault, self.name)},
                **barbican.client_sections(cloud, vault, self.name),
                "coordination": {
                    "backend_url": _LOCK_FILES if managed.moves(cloud, self.name) else etcd.tooz_url(cloud)
                },
                "oslo_concurrency": {"lock_path": "/run/lock/cinder"},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **oslo.messaging(cloud),
                **{
                    name: {"volume_backend_name": name, **backend_host, **options} for name, options in backends.items()
                },
            }
        }

    def _backends(self, cloud: Cloud) -> Sections:
        """The options of each backend: the cloud's own Ceph, and those in the cloud file."""
        configured = self.settings.backends
        found: dict[str, oslo.Options] = {
            name: {
                **_RBD,
                "rbd_pool": rbd.pool,
                **(cinder_types.ONLY_ON_REQUEST if name.startswith(cinder_backends.CLASS_PREFIX) else {}),
                **configured.get(name, {}),
            }
            for name, rbd in cinder_backends.in_own_ceph(cloud).items()
        }
        for name, each in configured.items():
            found.setdefault(name, {**(_NFS if each["volume_driver"] == cinder_backends.NFS else {}), **each})
        return found

    def _ceph_clients(self, cloud: Cloud) -> tuple[ceph.Client, ...]:
        if not ceph.used(cloud):
            return ()
        pools = {"cinder": [*_DEFAULT_POOLS]}
        for rbd in cinder_backends.in_own_ceph(cloud).values():
            pools.setdefault(rbd.user, []).append(rbd.pool)
        created = {"cinder": (ceph_pools.VOLUMES, *ceph_pools.of_backends(cloud))}
        return (
            *(
                ceph.Client(user, ceph.rbd_caps(*dict.fromkeys(writable), reads=["images"]), created.get(user, ()))
                for user, writable in pools.items()
            ),
            ceph.Client("cinder-backup", ceph.rbd_caps("backups"), (ceph_pools.BACKUPS,)),
        )


def _backup(cloud: Cloud, vault: Vault) -> oslo.Options:
    return {
        "backup_driver": "cinder.backup.drivers.ceph.CephBackupDriver",
        "backup_ceph_conf": ceph.CONF,
        "backup_ceph_user": ceph.login(cloud, vault, "cinder-backup"),
        "backup_ceph_pool": ceph.pool_name(cloud, ceph_pools.BACKUPS.name),
    }


def _foreign_users(cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
    """Refuses to replace the key of a backend's Ceph user that the operator created."""
    entities = sorted({f"client.{rbd.user}" for rbd in cinder_backends.in_own_ceph(cloud).values()} - {"client.cinder"})
    if not entities:
        return
    digests = (f"{each}={hashlib.sha256(ceph.cephx(vault, each).encode()).hexdigest()}" for each in entities)
    yield PreflightCheck(
        host=cloud.services["ceph"].hosts[0].name,
        found=Command.python("ceph_foreign_users.py", *digests, timeout=20, flags="-c"),
        remedy="to keep managing this backend's user, pool and libvirt secret yourself, set its rbd_ceph_conf to a "
        f"symlink to {ceph.CONF} on the controllers; if the user is unused: ceph auth rm USER",
    )


_DEFAULT_POOLS = (ceph_pools.VOLUMES.name, ceph_pools.VMS.name)
"""Pools to which `client.cinder` may write in every cloud."""
_NFS: oslo.Options = {
    # Otherwise only the user cinder may open a volume's file, and QEMU runs as another user.
    "nas_secure_file_operations": "false",
    "nas_secure_file_permissions": "false",
}
_RBD: oslo.Options = {
    "volume_driver": cinder_backends.RBD,
    "rbd_pool": "volumes",
    "rbd_user": "cinder",
    "rbd_ceph_conf": ceph.CONF,
    # Otherwise Cinder queries the size of each volume, which takes minutes with many volumes.
    "rbd_exclusive_cinder_pool": True,
    "rbd_flatten_volume_from_snapshot": False,
    "rbd_max_clone_depth": 5,
    "report_discard_supported": True,
    # Ceph clones only raw images. Others are converted once, and later volumes are clones of the result. The limits
    # keep the cache within its owner's default quota.
    "image_volume_cache_enabled": True,
    "image_volume_cache_max_count": 10,
    "image_volume_cache_max_size_gb": 500,
}
