"""The `identity` section: regions that share one Keystone and one Horizon."""

from __future__ import annotations

from collections.abc import Iterator

from fournines.model.spec.base import Model
from fournines.model.spec.document import Mapping, at, entries, place, text
from fournines.model.spec.fields import CloudName, DomainName
from fournines.model.spec.problems import Problem

FIRST_REGION = "RegionOne"


class Identity(Model):
    """Each region is a cloud with a file of its own, NAME.yaml, in one folder. Set `shared_with` or `cloud`."""

    shared_with: dict[DomainName, CloudName] = {}
    """In the cloud that runs Keystone and Horizon: the other regions, each with the name of its cloud."""
    cloud: CloudName | None = None
    """In each other region: the name of the cloud that runs Keystone and Horizon."""
    standby: DomainName | None = None
    """One region of `shared_with`. It keeps a copy of Keystone's data, and takes over with `nines promote`."""


def problem(root: Mapping, message: str, *loc: str) -> Problem:
    return Problem(place(root, loc, key=True), f"{'.'.join(loc)}: {message}", code="FILE-BAD-REGION")


def check(root: Mapping) -> Iterator[Problem]:
    """Every region and every cloud is named once."""
    name, provider = text(at(root, "name")), text(at(root, "identity", "cloud"))
    shared = entries(at(root, "identity", "shared_with"))
    if provider and shared:
        yield problem(root, f"this cloud has no Keystone; list the regions in {provider}", "identity", "shared_with")
    if provider and provider == name:
        yield problem(root, "names this cloud itself; name the cloud that runs Keystone", "identity", "cloud")
    if (standby := text(at(root, "identity", "standby"))) and standby not in shared:
        fix = f"move the key to the file of {provider}" if provider else "name a region of identity.shared_with"
        yield problem(root, f"{standby} does not use this cloud's Keystone; {fix}", "identity", "standby")
    # Keystone's database ignores case.
    regions, clouds = {(text(at(root, "region")) or FIRST_REGION).lower()}, {name}
    for region, (_, node) in shared.items():
        loc = ("identity", "shared_with", region)
        if region.lower() in regions:
            yield problem(root, "another region has this name; choose another", *loc)
        elif text(node) in clouds:
            yield problem(root, "that cloud is already another region; each needs a cloud of its own", *loc)
        regions.add(region.lower())
        clouds.add(text(node))
