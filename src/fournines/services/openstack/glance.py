"""Glance: images. With Ceph they are stored in RBD, so that volumes and guest disks are clones rather than copies.

Without Ceph each image is a file on the controller that received it, and the load balancer hashes all requests for an
image to that controller. While it is down the API still works, but its images are unavailable.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Literal
from uuid import UUID

from pydantic import IPvAnyNetwork, PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.model.protocols import Upgradable
from fournines.model.resources import Directory, File, Resource
from fournines.model.steps import Command, Disruption, Step
from fournines.programs import on_host
from fournines.services import Upgrade
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import pools
from fournines.services.openstack import barbican, glance_staging
from fournines.services.openstack.common import database, long_jobs, oslo, outbound, scratch
from fournines.services.openstack.common.base import NEEDS, ApiOptions, OpenStack, WsgiApp
from fournines.services.openstack.common.daily_jobs import daily
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.onhost.drain import TABLE
from fournines.services.openstack.common.oslo import LIBRARIES, Sections
from fournines.services.openstack.common.uwsgi import DRAIN, out_of_service
from fournines.services.openstack.horizon.uploads import glance_cors
from fournines.services.openstack.patches.onhost import glance_free_space
from fournines.services.openstack.patches.onhost.glance_import import DOWNLOADS
from fournines.services.rabbitmq import service as rabbitmq
from fournines.state import Vault

_CONF = "/etc/glance/glance-api.conf"
_APPLICATION = "/usr/local/lib/fournines/glance_locations.py"
_UNIT = "glance-api.service"
_IMAGES = glance_free_space.FOLDER
_POLICY = "/etc/glance/policy.d/90-fournines.yaml"
# Setting an image's location gives read access to other projects' images, so only admins and services may do it.
# Glance reloads this policy file by itself.
_LOCATION_POLICY = '"set_image_location": "rule:context_is_admin or service_roles:service"\n'
_RBD = {
    "rbd_store_ceph_conf": ceph.CONF,
    "rbd_store_chunk_size": 8,
    # Raw images are mostly zeros.
    "rbd_thin_provisioning": True,
}
_CONVERT_TO_RAW: Sections = {
    "image_import_opts": {"image_import_plugins": "[image_conversion]"},
    "image_conversion": {"output_format": "raw"},
    # The default is the running program, which is uWSGI.
    "wsgi": {"python_interpreter": "/usr/bin/python3"},
}
_PURGE_TRASH = "rbd --id {rbd_store_user} trash purge --no-progress {rbd_store_pool} || test $? = 39"
"""An image that is deleted while it has clones goes to RBD's trash. Exit status 39: some still have clones."""
_NO_TRANSFERS = (
    'open=$(ss -Htin state established src "$1") && ! echo "$open" | grep -oE "bytes_(acked|received):[0-9]{7,}"'
)
"""Passes unless a connection to the server has carried a megabyte."""


class GlanceOptions(ApiOptions):
    threads: PositiveInt = 16
    """Threads of each API process."""
    project_gigabytes: PositiveInt = ceph.PROJECT_GIGABYTES
    """Quota for all images of a project."""
    import_methods: tuple[Literal["glance-direct", "web-download"], ...] = ("glance-direct",)
    """Allowed in addition to plain uploads. With Ceph, imported images are converted to raw."""
    download_networks: tuple[IPvAnyNetwork, ...] = ()
    """Private or internal networks from which web-download fetches for every project. Without them, only public
    addresses and the external networks."""
    staging_gigabytes: scratch.Gigabytes | None = None
    """Room for imports in progress, reserved on each controller's system disk. Default: a quarter of its free space
    beyond 10 GiB, from 0.25 to 50; in a container 1, in memory. A change discards what is staged."""


class Glance(OpenStack, Upgradable):
    name = user = "glance"
    administers = False
    needs = (*NEEDS, *ceph.NEEDS)
    endpoints = (Endpoint("glance", 9292, "", "image", idle_s=300, lasting="/file /stage"),)
    oslo = ("glance.api", "glance", "glance.multi_store", barbican.CLIENT_OSLO, "oslo.db", "oslo.messaging", *LIBRARIES)
    packages = ("glance-api", *ceph.CLIENT_PACKAGES)
    ceph_clients = (ceph.Client("glance", ceph.rbd_caps("images"), (pools.IMAGES,)),)
    options = GlanceOptions
    settings: GlanceOptions
    database = Database.of(
        "glance",
        conf=_CONF,
        migrate="glance-manage db_sync && glance-manage db_load_metadefs",
        # Not the images table: an image ID must never be reused (OSSN-0075).
        purge=f"glance-manage db purge --age_in_days {RETENTION_DAYS} --max_rows=-1",
    )
    upgrade = Upgrade(
        packages=("glance-",),
        major=30,
        order=30,
        check="glance-status upgrade check",
        expand="glance-manage db expand && glance-manage db migrate",
    )
    log_units = (_UNIT, "glance-purge.service")
    jobs = ("glance-purge.service",)

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return scratch.packages(cloud, self.name)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        api = self.api(
            cloud,
            _APPLICATION,
            # An image that does not exist: the service user may not list images.
            warm_up=f"GET /v2/images/{UUID(int=0)}",
            options={
                # Cinder and Nova upload in chunks of 1 MiB, just over uWSGI's default limit.
                "wsgi-manage-chunked-input": True,
                "chunked-input-limit": 32 << 20,
                "streamed": "PUT /v2/images/[^/]+/(file|stage)",
                **({} if ceph.used(cloud) else {"keep-free": _reserve(cloud)}),
            },
        )
        yield replace(api, program=File(path=_APPLICATION, content=on_host("glance_locations.py")))

    def balanced(self, cloud: Cloud, endpoint: Endpoint) -> Endpoint:
        """Balances by URI hash only if controllers store images. Hashing sends all listings to one server, and drops
        healthy servers when the load balancer's host loses packets."""
        if ceph.used(cloud):
            return endpoint
        # Hashes /v2/images/ID, so that one controller handles all requests for an image.
        return replace(endpoint, balance="uri depth 3")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield Directory(path=_IMAGES, owner="glance", group="glance", mode=0o750)
        yield File(path=_POLICY, content=_LOCATION_POLICY)
        option = "services.glance.download_networks"
        yield outbound.rules_file(
            cloud, DOWNLOADS, option=option, networks=self.settings.download_networks, endpoints=()
        )
        resources = super().resources(cloud, host, vault)
        if self.settings.import_methods:
            yield from scratch.STAGING.added_to(resources, host, self.settings.staging_gigabytes)
            yield from glance_staging.sweeper()
        else:
            yield from resources
            yield from glance_staging.removal()
        if ceph.used(cloud):
            purge = _PURGE_TRASH.format_map(_rbd(cloud, vault))
            yield from daily("glance-trash", "Purge of deleted images in Ceph", user=self.user, command=purge)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        for host in cloud.services[self.name].hosts if self.settings.import_methods else ():
            yield scratch.STAGING.step(host)

    def long_jobs(self, cloud: Cloud, host: Host, reason: str) -> Iterable[Disruption]:
        placement, port = cloud.services[self.name], self.endpoints[0].port
        server = f"{host.management}:{port}"
        close, reopen = Command(argv=("true",)), None
        peers = {each.name for each in placement.hosts} - {host.name} - cloud.away
        # New requests go elsewhere only if the others can serve every image.
        if peers and ceph.used(cloud) and placement.strategy.supervisor == "systemd":
            close = Command(argv=("python3", DRAIN, "close", server), timeout=60)
            is_open = f"! nft get element {TABLE} closed '{{ {host.management} . {port} }}'"
            done = Command.shell(is_open, awaits="its port to open")
            reopen = Step(name="reopen glance-api", host=host.name, done=done, run=out_of_service([server], out=False))
        # While the port is still open: only this host can import what it has staged.
        imported = Command.shell(glance_staging.IS_IDLE, awaits="image imports to end")
        imports = long_jobs.step(host, "image imports", imported, Command(argv=("true",)))
        jobs = "image transfers"
        idle = Command.shell(f"{_NO_TRANSFERS} && {glance_staging.IS_IDLE}", "sh", server, awaits=f"{jobs} to end")
        transfers = long_jobs.step(host, jobs, idle, close)
        yield long_jobs.disruption(cloud, self.name, _UNIT, jobs, imports, transfers, after=reopen)

    def oslo_groups(self, cloud: Cloud) -> Iterable[tuple[str, str]]:
        yield from ((section, "file") for section in ("local", "os_glance_staging_store", "os_glance_tasks_store"))
        if ceph.used(cloud):
            yield "ceph", "glance.store.rbd.store"

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        options, shared = self.settings, ceph.used(cloud)
        stores: Sections = {"ceph": _rbd(cloud, vault)} if shared else {"local": {"filesystem_store_datadir": _IMAGES}}
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "enabled_backends": "ceph:rbd" if shared else "local:file",
                    # Cinder and Nova clone from this URL. `_APPLICATION` hides it from customers.
                    "show_image_direct_url": shared,
                    # Nova sets the location of a snapshot that it has cloned from a guest's disk.
                    "show_multiple_locations": shared,
                    "user_storage_quota": f"{options.project_gigabytes}GB",
                    "enabled_import_methods": f"[{','.join(options.import_methods)}]",
                    # Lets other controllers forward requests for an image that is staged here.
                    "worker_self_reference_url": cloud.server_url(host, self.name),
                },
                "database": database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                "paste_deploy": {"flavor": "keystone"},
                "glance_store": {"default_backend": "ceph" if shared else "local"},
                **stores,
                **(_CONVERT_TO_RAW if shared and options.import_methods else {}),
                # For image signatures, and the keys of images that were made from encrypted volumes.
                **barbican.client_sections(cloud, vault, self.name),
                "os_glance_staging_store": {"filesystem_store_datadir": glance_staging.FOLDER},
                "os_glance_tasks_store": {"filesystem_store_datadir": "/var/lib/glance/tasks"},
                **glance_cors(cloud),
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                "oslo_messaging_notifications": {"driver": "noop"},
            }
        }


def _reserve(cloud: Cloud) -> int:
    """Bytes of the system disk that images leave free: well above the amount at which RabbitMQ blocks publishers."""
    return max(2 * rabbitmq.disk_reserve(cloud), 1 << 30)


def _rbd(cloud: Cloud, vault: Vault) -> oslo.Options:
    pool, user = ceph.pool_name(cloud, pools.IMAGES.name), ceph.login(cloud, vault, "glance")
    return {"rbd_store_pool": pool, "rbd_store_user": user, **_RBD}
