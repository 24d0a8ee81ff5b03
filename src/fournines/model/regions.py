"""Links a cloud to the other regions of its Keystone. The identity region runs it; the dependent regions use it.

On real hosts the identity region reads no file but a standby's, so that an error in another cannot block its operation.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from pathlib import Path

from fournines.model.cloud import Cloud
from fournines.model.networks import lab_router
from fournines.model.spec.document import Mapping as Document
from fournines.model.spec.document import at, text
from fournines.model.spec.identity import problem
from fournines.model.spec.problems import Problem, spec_error
from fournines.state import state_root


def peers(cloud: Cloud) -> tuple[str, ...]:
    """The names of the clouds that this one calls: the identity region, or the dependent ones. With a standby, also
    those that it calls after a promotion."""
    if pair := cloud.keystone_pair:
        return tuple(name for name in pair.clouds if name != cloud.name) if cloud.name in pair.names else pair.names
    return (cloud.identity.name,) if cloud.identity else tuple(cloud.regions.values())


def file_of(name: str, beside: Path) -> Path | None:
    """The file of another region's cloud. Without one in the same folder, as in a restore: that of its last apply."""
    found = (beside.with_name(f"{name}.yaml"), beside.with_name(f"{name}.yml"), state_root() / name / "cloud.yaml")
    return next((path for path in found if _is_file(path)), None)


def require_file(name: str, beside: Path, root: Document, loc: tuple[str, ...]) -> Path:
    """`file_of`. Raises SpecError."""
    if (file := file_of(name, beside)) is None:
        raise spec_error(beside, [problem(root, f"there is no {name}.yaml beside this file; put it there", *loc)])
    return file


def _is_file(path: Path) -> bool:
    try:
        return path.is_file()
    except OSError:
        return False


def linked(cloud: Cloud, path: Path, root: Document, read: Callable[[Path], Cloud]) -> Cloud:
    """The cloud with its `identity`; a lab also with its routes. `read` loads a file unlinked. Raises SpecError."""
    named: dict[str, tuple[str, ...]] = {}
    if provider := text(at(root, "identity", "cloud")):
        named = {provider: ("identity", "cloud")}
    elif not cloud.profile.operator_hosts:
        named = {name: ("identity", "shared_with", region) for region, name in cloud.regions.items()}
    others: list[Cloud] = []
    for name, loc in named.items():
        others.append(other := read(file := require_file(name, path, root, loc)))
        if other.name != name:
            raise spec_error(path, [problem(root, f"{file} declares the cloud {other.name}; correct the name", *loc)])
        require_compatible(cloud, other, path, root, loc)
    cloud = with_routes(cloud, others)
    return replace(cloud, identity=others[0]) if provider else cloud


def with_routes(cloud: Cloud, others: Iterable[Cloud]) -> Cloud:
    """A lab with routes to the others' management networks. Real hosts have the site's routes."""
    routed = {each.name: each.networks["management"].prefixes for each in others}
    if not routed or cloud.profile.operator_hosts:
        return cloud
    return replace(
        cloud, networks={**cloud.networks, "management": replace(cloud.networks["management"], routed=routed)}
    )


def require_compatible(cloud: Cloud, other: Cloud, path: Path, root: Document, loc: tuple[str, ...]) -> None:
    """Raises SpecError unless the two regions can call each other."""
    if problems := list(_mismatches(cloud, other, root, loc)):
        raise spec_error(path, problems)


def _mismatches(cloud: Cloud, other: Cloud, root: Document, loc: tuple[str, ...]) -> Iterator[Problem]:
    if cloud.region.lower() == other.region.lower():
        yield problem(root, f"{other.name} is also the region {other.region}; give each its own `region`", *loc)
    elif not cloud.regions and other.regions.get(cloud.region) != cloud.name:
        entry = f"`{cloud.region}: {cloud.name}`"
        yield problem(root, f"{other.name} does not list this region; add {entry} to its identity.shared_with", *loc)
    taken = (other.internal_name, other.public.name if other.public else None)
    for key, name in (("internal", cloud.internal_name), ("public", cloud.public.name if cloud.public else None)):
        if name and name in taken and name in (cloud.internal_name, other.internal_name):
            yield problem(root, f"{other.name} has this name too; give each region its own", key, "name")
    if cloud.provider != other.provider:
        yield problem(root, f"{other.name} has another provider; a lab cannot reach real hosts", *loc)
    own, theirs = cloud.networks["management"], other.networks["management"]
    if any(one.overlaps(two) for one in own.prefixes for two in theirs.prefixes):
        message = f"overlaps the management network of {other.name}, which must be routed to it; choose another cidr"
        yield problem(root, message, "networks", "management")
    used = {own.vip, own.gateway, *(host.addresses["management"] for host in cloud.hosts)}
    if not cloud.profile.operator_hosts and lab_router(own.cidr) in used | {it.address for it in cloud.public_vips}:
        message = f"{lab_router(own.cidr)} is the lab's router to the other regions; leave that address free"
        yield problem(root, message, "networks", "management")


def by_address(cloud: Cloud, url: str) -> str:
    """The URL with an internal VIP's name replaced by its address, for a machine that may not resolve the name."""
    for each in (cloud, cloud.identity):
        if each and each.internal_name:
            url = re.sub(rf"^https://{re.escape(each.internal_name)}(?=[:/]|$)", f"https://{each.vip}", url)
    return url
