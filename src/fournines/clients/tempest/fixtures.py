"""Creates what Tempest expects to exist. All of it has the run's prefix, or belongs to one of the run's projects."""

from __future__ import annotations

import secrets
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fournines.clients.demo.guest import image as guest_image
from fournines.clients.start import external
from fournines.clients.tempest.api import Api
from fournines.clients.tempest.config import Fixtures, private_ranges
from fournines.clients.tempest.features import has_external_network, has_guests, has_volumes
from fournines.clients.tempest.ledger import Ledger
from fournines.clients.tempest.selection import Selection
from fournines.clients.verify.client import Client
from fournines.events import Event, Observer

STAGE = "prepare"
_FLAVOR_MEGABYTES = (96, 128)
_PROJECTS_PER_WORKER = 3
"""A class takes up to two. Workers share none: a member and the reader of its project are not released together."""
_EXTERNAL_TIMEOUT_S = 300
_BOOTS = r"\.api\.(compute|volume|image)\.|\.scenario\.(?!test_dashboard|test_object_storage|v2\.)|\.test_traffic_ops\."
"""The tests that may use an image or a flavor."""


def create(at: Client, api: Api, ledger: Ledger, selection: Selection, members: int, observer: Observer) -> Fixtures:
    """`members` is the number of workers that need member accounts; 0 if Tempest creates its own."""
    cloud, maker = api.cloud, _Maker(api, ledger, observer)
    made = Fixtures()
    if has_external_network(cloud):
        deadline = time.monotonic() + _EXTERNAL_TIMEOUT_S
        made = replace(made, external_network=external.ensure(replace(at, until=deadline)))
    made = replace(made, accounts=tuple(maker.accounts(worker) for worker in range(members)))
    if not selection.has(_BOOTS) or not (has_guests(cloud) or has_volumes(cloud)):
        return made
    file = guest_image.ensure(observer, cloud)
    account_projects = sorted(ledger.projects())
    project = maker.project("fixtures")
    made = replace(
        made,
        images=tuple(maker.image(name, project, file) for name in ("image", "image-alt")),
        image_file=str(file),
        image_properties=dict(guest_image.PROPERTIES),
        ssh_user=guest_image.SSH_USER,
    )
    if not has_guests(cloud):
        return made
    made = replace(made, flavors=tuple(maker.flavor(megabytes) for megabytes in _FLAVOR_MEGABYTES))
    # Projects that Tempest creates later see only a network that is shared with everyone. That would break customers'
    # `server create` without --network, so on real hosts each class gets its own network instead.
    if members or not cloud.profile.operator_hosts:
        made = replace(made, shared_network=maker.network(project, made.external_network, account_projects or ["*"]))
    return made


@dataclass(frozen=True, slots=True)
class _Maker:
    api: Api
    ledger: Ledger
    observer: Observer

    def project(self, name: str) -> str:
        project = self._post("keystone", "/projects", "project", name=self._name(name), domain_id="default")
        self.ledger.add_project(project)
        return project

    def accounts(self, worker: int) -> list[dict[str, Any]]:
        self._report(f"the accounts of worker {worker + 1}")
        names = [f"account-{worker}-{number}" for number in range(_PROJECTS_PER_WORKER)]
        projects = {name: self.project(name) for name in names}
        accounts: list[dict[str, Any]] = []
        # Members first: for `alt`, Tempest takes the first free account, whatever its role.
        for role in ("member", "reader"):
            for name, project in projects.items():
                username, password = self._name(f"{name}-{role}"), secrets.token_urlsafe(24)
                user = self._post("keystone", "/users", "user", name=username, password=password, domain_id="default")
                self.api.grant(project, user, role)
                login = {"username": username, "password": password, "project_name": self._name(name)}
                accounts.append({**login, "domain_name": "Default", "roles": [role]})
        return accounts

    def image(self, name: str, project: str, file: Path) -> str:
        self._report(f"the upload of {self._name(name)}")
        fields = {"disk_format": "raw", "container_format": "bare", "visibility": "public", "owner": project}
        body = {**guest_image.PROPERTIES, **fields, "name": self._name(name)}
        image = self.api.call("POST", "glance", "/images", body)["id"]
        with open(file, "rb") as data:
            self.api.call("PUT", "glance", f"/images/{image}/file", content_type="application/octet-stream", data=data)
        return image

    def flavor(self, megabytes: int) -> str:
        return self._post(
            "nova", "/flavors", "flavor", name=self._name(f"{megabytes}m"), ram=megabytes, vcpus=1, disk=1
        )

    def network(self, project: str, external_network: str, shared_with: Sequence[str]) -> str:
        """A network with a router, for the floating IPs of guests. Returns its name."""
        self._report("a network and a router")
        name = self._name("shared")
        owned = {"name": name, "project_id": project}
        network = self._post("neutron", "/networks", "network", **owned)
        for target in shared_with:
            policy = {"object_type": "network", "action": "access_as_shared", "target_tenant": target}
            self._post("neutron", "/rbac-policies", "rbac_policy", object_id=network, project_id=project, **policy)
        cidr = str(next(private_ranges(self.api.cloud)[1].subnets(new_prefix=22)))
        subnet = self._post("neutron", "/subnets", "subnet", network_id=network, ip_version=4, cidr=cidr, **owned)
        gateway = {"network_id": external_network}
        router = self._post("neutron", "/routers", "router", external_gateway_info=gateway, **owned)
        self.api.call("PUT", "neutron", f"/routers/{router}/add_router_interface", {"subnet_id": subnet})
        return name

    def _name(self, name: str) -> str:
        return f"{self.ledger.prefix}-{name}"

    def _post(self, service: str, path: str, key: str, /, **fields: object) -> str:
        return self.api.call("POST", service, path, {key: fields})[key]["id"]

    def _report(self, what: str) -> None:
        self.observer(Event("wait", STAGE, what))
