"""Gives the regions of a Keystone with `identity.standby` their current roles.

A promotion changes no cloud file. The files are resolved as if the primary's had `identity.shared_with` and the entries
of the shared services, and all others named it in `identity.cloud`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from pathlib import Path
from typing import cast

from fournines.model import regions
from fournines.model.cloud import Cloud
from fournines.model.keystone_pair import REPLICA, KeystonePair, PairMember
from fournines.model.spec import ServiceChoice, Spec
from fournines.model.spec.document import Mapping as Document
from fournines.model.spec.identity import Identity, problem
from fournines.model.spec.problems import spec_error
from fournines.state import primary, state_root


def arrangements(
    declared: Cloud,
    spec: Spec,
    path: Path,
    root: Document,
    *,
    shared: Collection[str],
    read: Callable[[Path], Spec],
    resolve: Callable[[Spec], Cloud],
) -> list[Cloud]:
    """The cloud as it is now, then as it would be after a promotion. Empty without a standby. Raises SpecError.

    `declared` is linked as its file says. `shared`: the services that only the primary runs.
    """
    loc = ("identity", "cloud" if spec.identity.cloud else "standby")
    home = read(regions.require_file(spec.identity.cloud, path, root, loc)) if spec.identity.cloud else spec
    clouds = {home.region: home.name, **home.identity.shared_with}
    standby = home.identity.shared_with.get(home.identity.standby or "")
    last = primary.newest(state_root() / name / "vault" for name in clouds.values())
    if last.cloud not in ("", home.name, standby):
        text = f"{last.cloud} was promoted and runs Keystone; keep it as the standby in the file of {home.name}"
        raise spec_error(path, [problem(root, text, *loc)])
    if standby is None:
        return []
    specs = {home.name: home, spec.name: spec}
    for name in (standby,) if declared.profile.operator_hosts else clouds.values():
        specs[name] = specs.get(name) or read(regions.require_file(name, path, root, loc))
    if (specs[standby].name, specs[standby].identity.cloud) != (standby, home.name):
        text = f"the standby's file needs `name: {standby}` and `identity: {{cloud: {home.name}}}`"
        raise spec_error(path, [problem(root, text, *loc)])

    def arranged(first: str, second: str, term: int) -> Cloud:
        found = {name: resolve(_in_role(each, home, clouds, (first, second), shared)) for name, each in specs.items()}
        pair = KeystonePair(home.name, _member(found[first]), _member(found[second]), term, (*clouds.values(),))
        found = {name: replace(each, keystone_pair=pair) for name, each in found.items()}
        own = found.pop(spec.name)
        if identity := found.get(first):
            regions.require_compatible(own, identity, path, root, loc)
        return replace(regions.with_routes(own, found.values()), identity=identity)

    one, other = (standby, home.name) if last.cloud == standby else (home.name, standby)
    return [arranged(one, other, last.term), arranged(other, one, last.term + 1)]


def _member(cloud: Cloud) -> PairMember:
    controllers = tuple(host.management for host in cloud.having("control"))
    return PairMember(
        cloud.name, cloud.region, controllers, (*(it.cidr for it in cloud.networks["management"].subnets),)
    )


def _in_role(spec: Spec, home: Spec, clouds: Mapping[str, str], pair: tuple[str, str], shared: Collection[str]) -> Spec:
    services = {**spec.services, **({REPLICA: ServiceChoice()} if spec.name in pair else {})}
    if spec.name == pair[0]:
        identity = Identity(shared_with={region: name for region, name in clouds.items() if name != spec.name})
        services |= {name: entry for name, entry in home.services.items() if name in shared}
    else:
        identity = Identity(cloud=pair[0])
        services = {name: _unsupervised(entry, shared) for name, entry in services.items() if name not in shared}
    return spec.model_copy(update={"identity": identity, "services": services})


def _unsupervised(entry: ServiceChoice, shared: Collection[str]) -> ServiceChoice:
    """Pacemaker's entry without the services that another region runs now."""
    if (listed := entry.options.get("supervises")) is None:
        return entry
    names = cast("Collection[str]", [listed] if isinstance(listed, str) else listed)
    return entry.model_copy(update={"supervises": [name for name in names if name not in shared]})
