"""The workload's project. It outlives a drill, so that the next one can delete what a killed one has left."""

from __future__ import annotations

import math
import secrets
from collections.abc import Generator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass

from fournines.clients.populate.build import BOOT_SECTOR, IMAGE_PROPERTIES, ensure, ensure_flavor
from fournines.clients.tempest.api import Api, StatusError
from fournines.clients.verify.client import clients, failures, regional
from fournines.clients.workload.member import Member
from fournines.clients.workload.resources import GONE, IMAGE, KINDS, NETWORK, SERVER, Item, Resource
from fournines.errors import one_line
from fournines.model.cloud import Cloud
from fournines.state import Vault

_REQUEST_S = 70.0
"""Longer than HAProxy waits for an API."""


@dataclass(frozen=True, slots=True)
class Project:
    """Its methods raise one of `failures()`."""

    name: str
    admin: Api
    owner: Api

    def resources(self) -> dict[Resource, str]:
        kinds = (kind for kind in KINDS if kind.service in self.owner.cloud.services)
        return {each: state for kind in kinds for each, state in kind.all(self.owner).items() if state != GONE}

    def unfinished(self) -> list[str]:
        return [f"{each} is {state}" for each, state in self.resources().items() if state not in each.kind.stable]

    def delete_all(self) -> list[str]:
        """One pass, with only the owner's rights. Returns what existed."""
        found, left = self.resources(), list[str]()
        servers = any(each.kind is SERVER for each in found)
        for each, state in found.items():
            left.append(f"{each} is {state}")
            if state in each.kind.stable and (each.kind is SERVER or not servers):
                try:
                    self.owner.call("DELETE", each.kind.service, each.path)
                except StatusError as error:
                    left[-1] += f" ({one_line(error)})"
        return left

    def usage(self) -> dict[str, int]:
        """Used and reserved quota, where it is not zero."""
        project, found = self.owner.project, dict[str, int]()
        for service, path, key, used in (
            ("cinder", f"/os-quota-sets/{project}?usage=true", "quota_set", "in_use"),
            ("nova", f"/os-quota-sets/{project}/detail", "quota_set", "in_use"),
            ("neutron", f"/quotas/{project}/details", "quota", "used"),
        ):
            quotas: Item = self.admin.call("GET", service, path)[key] if service in self.admin.cloud.services else {}
            # The first network brings the default security group.
            for name in (each for each in quotas if each != "id" and not each.startswith("security_group")):
                found |= {f"{service} {name} {it}": quotas[name][it] for it in (used, "reserved") if quotas[name][it]}
        return found

    def prepare_servers(self, member: Member) -> Item:
        """Creates an image, a network and a private flavor. Returns them as fields of a server."""
        member.poll_s = 0.2  # Each of these ends with its response.
        ensure_flavor(self.admin, self.name, 32, {self.owner.project})
        image = member.create(IMAGE, "queued", IMAGE_PROPERTIES)
        member.upload(image, BOOT_SECTOR.ljust(64 * 1024, b"\0"))
        network = member.create(NETWORK, "ACTIVE", {"name": self.name})
        subnet = {"network_id": network.id, "ip_version": 4, "cidr": "192.168.174.0/24", "enable_dhcp": False}
        self.owner.call("POST", "neutron", "/subnets", {"subnet": subnet})
        return {"imageRef": image.id, "flavorRef": self.name, "networks": [{"uuid": network.id}]}


@contextmanager
def open_project(cloud: Cloud, vault: Vault) -> Generator[Project]:
    """Its user exists only meanwhile, with a password that is stored nowhere."""
    with closing(clients(cloud, vault, math.inf, _REQUEST_S)()) as client:
        admin, name = Api(cloud, client.sdk.session), regional(client, "nines-workload")
        query, password = f"?domain_id=default&name={name}", secrets.token_urlsafe(32)
        project = ensure(admin, "keystone", "/projects", "project", name, query, domain_id="default")["id"]
        # A changed password would also revoke the tokens of the next second.
        for old in admin.all("keystone", f"/users{query}", "users"):
            admin.call("DELETE", "keystone", f"/users/{old['id']}")
        user = ensure(admin, "keystone", "/users", "user", name, query, domain_id="default", password=password)["id"]
        admin.grant(project, user, "member")
        if "cinder" in cloud.services:
            limits = dict.fromkeys(("volumes", "snapshots", "backups"), 50)
            admin.call("PUT", "cinder", f"/os-quota-sets/{project}", {"quota_set": limits})
        try:
            with closing(clients(cloud, vault, math.inf, _REQUEST_S, (name, password))()) as member:
                yield Project(name, admin, Api(cloud, member.sdk.session, project))
        finally:
            with suppress(*failures()):
                admin.call("DELETE", "keystone", f"/users/{user}")
