"""Glance: images. In Ceph, where the cloud has it: a volume or guest is then a clone of its image, not a copy.

Without shared storage each image is a file on the controller that took it: the load balancer leads all requests for one
image to one controller. When that one is down its images are too, the API is not.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Literal
from uuid import UUID

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.model.resources import Directory, File, Resource
from fournines.services import Options
from fournines.services.ceph import cluster as _ceph
from fournines.services.ceph import pools
from fournines.services.openstack.common import database as _database
from fournines.services.openstack.common import oslo as _oslo
from fournines.services.openstack.common.base import NEEDS, Api, OpenStack
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.sizing import sizes
from fournines.state import Vault

_CONF = "/etc/glance/glance-api.conf"
_IMAGES = "/var/lib/glance/images"
_POLICY = "/etc/glance/policy.d/90-fournines.yaml"
# Whoever may say where an image lies can have others' images read to them: only services that act for a user may.
# Glance sees by itself when this changes.
_SERVICES_ALONE = '"set_image_location": "rule:context_is_admin or service_roles:service"\n'
_RBD = {
    "rbd_store_pool": "images",
    "rbd_store_user": "glance",
    "rbd_store_ceph_conf": _ceph.CONF,
    "rbd_store_chunk_size": 8,
}


class GlanceOptions(Options):
    processes: PositiveInt | None = None
    """Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt = 16
    project_gigabytes: PositiveInt = _ceph.PROJECT_GIGABYTES
    """What the images of a project may take together."""
    import_methods: tuple[Literal["glance-direct", "web-download"], ...] = ()
    """Beside plain uploads. Either has any project write to the disk of a controller's database and broker, without a
    limit; the second one also has controllers ask any address for it, on the management network too."""


class Glance(OpenStack):
    name = user = "glance"
    administers = False
    needs = (*NEEDS, *_ceph.NEEDS)
    endpoints = (Endpoint("glance", 9292, "", "image", idle_s=300, lasting="/file"),)
    oslo = ("glance.api", "glance.multi_store", "oslo.db", "oslo.messaging", *_oslo.LIBRARIES)
    packages = ("glance-api", *_ceph.CLIENT_PACKAGES)
    ceph = (_ceph.Client("glance", _ceph.rbd_caps("images"), (pools.IMAGES,)),)
    options = GlanceOptions
    database = Database(
        service="glance",
        schemas=("glance",),
        package="glance-common",
        conf=_CONF,
        migrate="glance-manage db_sync && glance-manage db_load_metadefs",
        # Not the images' own rows: their ids must never be given again (OSSN-0075).
        purge=f"glance-manage db purge --age_in_days {_database.KEPT_DAYS} --max_rows=-1",
    )
    log_units = ("glance-api.service", "glance-purge.service")
    jobs = ("glance-purge.service",)

    def apis(self, cloud: Cloud) -> Iterable[Api]:
        options = GlanceOptions.model_validate(cloud.services[self.name].options)
        yield Api(
            unit="glance-api",
            endpoint="glance",
            application="/usr/bin/glance-wsgi-api",
            processes=options.processes or sizes(cloud).workers,
            threads=options.threads,
            # Of no image. It may not list them.
            first=f"GET /v2/images/{UUID(int=0)}",
            options={"wsgi-manage-chunked-input": True},
        )

    def balanced(self, cloud: Cloud, endpoint: Endpoint) -> Endpoint:
        """By a hash only where a controller keeps images, or stages them. It leads every listing to the same one, and
        costs healthy servers their place when the balancer's host loses packets."""
        options = GlanceOptions.model_validate(cloud.services[self.name].options)
        if _ceph.used(cloud) and not options.import_methods:
            return endpoint
        # Of /v2/images/ID/file the first three parts: whatever is done to one image is done by one controller.
        return replace(endpoint, balance="uri depth 3")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield Directory(path=_IMAGES, owner="glance", group="glance", mode=0o750)
        yield File(path=_POLICY, content=_SERVICES_ALONE)
        yield from super().resources(cloud, host, vault)

    def oslo_groups(self, cloud: Cloud) -> Iterable[tuple[str, str]]:
        yield from ((section, "file") for section in ("local", "os_glance_staging_store", "os_glance_tasks_store"))
        if _ceph.used(cloud):
            yield "ceph", "glance.store.rbd.store"

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        options, shared = GlanceOptions.model_validate(cloud.services[self.name].options), _ceph.used(cloud)
        stores: Sections = {"ceph": _RBD} if shared else {"local": {"filesystem_store_datadir": _IMAGES}}
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "enabled_backends": "ceph:rbd" if shared else "local:file",
                    # Volumes and guests are cloned from where it points to.
                    "show_image_direct_url": shared,
                    # Nova says where it has cloned a guest's disk to.
                    "show_multiple_locations": shared,
                    "user_storage_quota": f"{options.project_gigabytes}GB",
                    "enabled_import_methods": f"[{','.join(options.import_methods)}]",
                    # Another controller finds an image that is still being imported here.
                    "worker_self_reference_url": f"http://{host.management}:{self.endpoints[0].port}",
                },
                "database": _database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": _oslo.auth_token(cloud, vault, self.name),
                "paste_deploy": {"flavor": "keystone"},
                "glance_store": {"default_backend": "ceph" if shared else "local"},
                **stores,
                "os_glance_staging_store": {"filesystem_store_datadir": "/var/lib/glance/staging"},
                "os_glance_tasks_store": {"filesystem_store_datadir": "/var/lib/glance/tasks"},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                "oslo_messaging_notifications": {"driver": "noop"},
            }
        }
