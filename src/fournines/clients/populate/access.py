"""Access to the population: the APIs as the administrator and as each project's member, and its data on hosts."""

from __future__ import annotations

import json
import secrets
import time
from collections.abc import Mapping
from typing import Any

from fournines.clients.demo.retry import ANSWER_S
from fournines.clients.populate.layout import PROJECTS
from fournines.clients.tempest.api import Api
from fournines.clients.tempest.ledger import Ledger
from fournines.clients.verify.client import Client, TripError, clients
from fournines.errors import NinesError, one_line
from fournines.hosts import run
from fournines.hosts.fleet import fleet
from fournines.model.cloud import Cloud
from fournines.programs import on_host
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.options import is_external
from fournines.services.openstack import cinder_backends
from fournines.state import State, write_private

TIMEOUT_S = 1800.0
_MICROVERSIONS = {"nova": "compute 2.79", "cinder": "volume 3.64"}
_CEPH_USERS = r"""all=$(ceph auth ls); echo "$all" | sed -n 's/^client\.//p'"""
RbdImage = tuple[str, str]
"""(Ceph user, POOL/IMAGE[@SNAPSHOT])."""


def ledger(cloud: Cloud, state: State) -> Ledger:
    """The population's folder. Its name is the prefix of projects, users, flavors and volume types."""
    # Regions share Keystone.
    return Ledger(state.folder / (f"region-{cloud.name}-nines-population" if cloud.joined else "nines-population"))


class Access:
    """Valid for TIMEOUT_S, and until secrets are rotated. Close it after use."""

    def __init__(self, cloud: Cloud, state: State) -> None:
        self.cloud, self.ledger = cloud, ledger(cloud, state)
        self._state, self._vault = state, state.vault()
        self.client = clients(cloud, self._vault, time.monotonic() + TIMEOUT_S, ANSWER_S)()
        self.admin = Api(cloud, self.client.sdk.session, microversions=_MICROVERSIONS)
        self._members: dict[str, Client] = {}

    def close(self) -> None:
        for client in (self.client, *self._members.values()):
            client.close()

    def name(self, short: str) -> str:
        return f"{self.ledger.prefix}-{short}"

    def password(self) -> str:
        """Of all members. Created on first use."""
        if not (file := self.ledger.folder / "password").exists():
            file.parent.mkdir(exist_ok=True)
            write_private(file, secrets.token_urlsafe(32))
        return file.read_text(encoding="utf-8")

    def projects(self) -> dict[str, Any]:
        """Short name -> project, of those that exist."""
        return {
            short: project
            for short in PROJECTS
            for project in self.admin.all(
                "keystone", f"/projects?domain_id=default&name={self.name(short)}", "projects"
            )
        }

    def sdk(self, project: str) -> Any:
        """An openstacksdk connection of the project's member."""
        if project not in self._members:
            account = self.name(project), self.password()
            self._members[project] = clients(self.cloud, self._vault, self.client.until, ANSWER_S, account)()
        return self._members[project].sdk

    def member(self, project: str) -> Api:
        session = self.sdk(project).session
        return Api(self.cloud, session, session.get_project_id(), microversions=_MICROVERSIONS)

    def on(self, host: str, *command: str, stdin: str = "", timeout: float = 30) -> str:
        return run(fleet(self.cloud, self._state)[host], command, stdin=stdin, timeout=timeout)

    def rbd_image(self, volume: Mapping[str, Any]) -> RbdImage:
        """Where the data of a volume is, given the administrator's view of it."""
        backends = cinder_backends.in_own_ceph(self.cloud)
        name = str(volume["os-vol-host-attr:host"]).partition("@")[2].partition("#")[0]
        backend = backends.get(name) or next(iter(backends.values()))
        return backend.user, f"{backend.pool}/volume-{volume.get('os-vol-mig-status-attr:name_id') or volume['id']}"

    def rbd(self, verb: str, images: Mapping[str, RbdImage]) -> dict[str, dict[str, Any]]:
        """The result of `rbd_data.py` on the first of Cinder's hosts that can run it."""
        wanted = {
            key: (ceph.login(self.cloud, self._vault, user), ceph.keyring_of(self._vault, user), spec)
            for key, (user, spec) in images.items()
        }
        command, failure = ("python3", "-", verb, ceph.CONF, json.dumps(wanted)), ""
        for host in self.cloud.services["cinder"].hosts:
            try:
                return json.loads(self.on(host.name, *command, stdin=on_host("rbd_data.py"), timeout=180))
            except NinesError as error:
                failure = f"{host.name}: {str(error).splitlines()[-1]}"
        return {key: {"error": failure} for key in images}

    def ceph_users(self) -> set[str] | None:
        """From the first monitor's host that responds. None if the cloud has no Ceph cluster of its own."""
        if not ceph.used(self.cloud) or is_external(self.cloud):
            return None
        failure = ""
        for host in self.cloud.services["ceph"].hosts:
            try:
                return set(self.on(host.name, "sh", "-ec", _CEPH_USERS, timeout=60).split())
            except NinesError as error:
                failure = one_line(error)
        raise TripError(f"cannot list Ceph's users: {failure}")

    def write(self, volume_id: str) -> None:
        """Write new random data near the end of a volume, as its guest would."""
        image = self.rbd_image(self.admin.call("GET", "cinder", f"/volumes/{volume_id}")["volume"])
        if error := self.rbd("write", {volume_id: image})[volume_id].get("error"):
            raise TripError(f"cannot write to the volume {volume_id}: {error}")
