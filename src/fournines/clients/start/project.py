"""A customer's project: a user, a network behind a router, and a `clouds.yaml`.

Everything is found by name, so a killed run can be repeated. The password is stored only in that `clouds.yaml`.
"""

from __future__ import annotations

import json
import re
import secrets
import time
from dataclasses import dataclass
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from fournines.clients.demo.retry import ANSWER_S, BOUND
from fournines.clients.start import external
from fournines.clients.verify.client import Client, clients, failures
from fournines.deploy import clouds_yaml
from fournines.errors import NinesError, WaitError
from fournines.events import Event, Observer
from fournines.model.cloud import Cloud
from fournines.state import State, write_private

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}")
MARK = "created by nines project add"
"""The description of the project and the user. Others with the same name are never changed."""
_DOMAIN = "default"
_STAGE = "project"


@dataclass(frozen=True, slots=True)
class Project:
    name: str
    """Also the name of its user, network, router, and entry in `clouds_yaml`."""
    id: str
    clouds_yaml: Path
    cidr: str | None
    """Of its network; None in a cloud without network hosts or an external network."""


def add(
    cloud: Cloud, state: State, name: str, cidr: IPv4Network, observer: Observer, external_network: str | None = None
) -> Project:
    """Create what the project lacks. `name` must match `NAME`. Raises NinesError if it is taken, else WaitError."""
    routed = cloud.having("network") and cloud.floating_network
    uplink = external.choose(cloud, external_network) if routed else None
    if uplink and cidr.overlaps(uplink.cidr):
        raise NinesError(
            f"{cidr} overlaps the external network {uplink.cidr}",
            "choose another range with --cidr",
            code="PROJECT-CIDR-OVERLAP",
        )
    began = time.monotonic()
    observer(Event("start", _STAGE, name))
    at = clients(cloud, state.vault(), began + BOUND, ANSWER_S)()
    try:
        project, file = _account(at, state, name)
        observer(Event("note", _STAGE, "a project and a user"))
        found = _network(at, project, name, cidr, uplink.name) if uplink else None
    except failures() as error:
        text = " ".join(str(error).split())[:400]
        raise WaitError(
            f"creating the project {name} failed: {text}",
            "see nines status, then run it again",
            code="PROJECT-CREATE-FAILED",
        ) from error
    finally:
        at.close()
    observer(Event("done", _STAGE, name, seconds=time.monotonic() - began))
    return Project(name, project, file, found)


def _account(at: Client, state: State, name: str) -> tuple[str, Path]:
    """(the project's ID, its clouds.yaml)."""
    keystone = at.sdk.identity
    project = next(keystone.projects(name=name, domain_id=_DOMAIN), None)
    user = next(keystone.users(name=name, domain_id=_DOMAIN), None)
    for kind, found in (("project", project), ("user", user)):
        # Keystone's names are case-insensitive.
        if found and (found.description != MARK or found.name != name):
            raise NinesError(
                f"a {kind} named {found.name} already exists", "choose another name", code="PROJECT-NAME-TAKEN"
            )
    file = state.folder / "projects" / name / "clouds.yaml"
    stored = _stored_password(file) if user else None
    if (pair := at.cloud.keystone_pair) and user and not at.cloud.identity:
        stored = stored or _stored_password(State(pair.standby.cloud).folder / file.relative_to(state.folder))
    if provider := at.cloud.identity:
        # Only the identity region sets passwords: a reset here would lock the user out of the other regions.
        stored = _stored_password(State(provider.name).folder / file.relative_to(state.folder)) or stored
        if user is None or stored is None:
            raise NinesError(
                f"the user {name} was not created in {provider.name} from this machine",
                f"run nines project add {name} -c {provider.name} first",
                code="PROJECT-CREATE-FAILED",
            )
    project = project or keystone.create_project(name=name, domain_id=_DOMAIN, description=MARK)
    password = stored or secrets.token_urlsafe(24)
    if user is None:
        user = keystone.create_user(
            name=name, domain_id=_DOMAIN, description=MARK, password=password, default_project_id=project.id
        )
    elif stored is None:
        keystone.update_user(user, password=password)
    _write_files(at.cloud, state, file, name, password)
    keystone.assign_project_role_to_user(project, user, keystone.find_role("member", ignore_missing=False))
    return project.id, file


def _stored_password(file: Path) -> str | None:
    found = re.search(r'^ +password: (".*")$', file.read_text(encoding="utf-8"), re.M) if file.exists() else None
    return found and json.loads(found[1])


def _write_files(cloud: Cloud, state: State, file: Path, name: str, password: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    authority = None
    if bundle := clouds_yaml.customer_cas(cloud, state.vault()):
        authority = file.with_name("ca.pem")
        authority.write_text(bundle, encoding="utf-8")
    write_private(file, clouds_yaml.render_customer(cloud, name, password, authority))


def _network(at: Client, project: str, name: str, cidr: IPv4Network, uplink: str) -> str:
    """Returns the subnet's CIDR."""
    neutron = at.sdk.network
    own = {"name": name, "project_id": project}
    network: Any = next(neutron.networks(**own), None) or neutron.create_network(**own)
    subnet: Any = next(neutron.subnets(network_id=network.id), None) or neutron.create_subnet(
        **own, network_id=network.id, ip_version=4, cidr=str(cidr)
    )
    router: Any = next(neutron.routers(**own), None) or neutron.create_router(
        **own, external_gateway_info={"network_id": external.ensure(at, name=uplink)}
    )
    if not list(neutron.ports(device_id=router.id, network_id=network.id)):
        neutron.add_interface_to_router(router, subnet_id=subnet.id)
    return subnet.cidr
