"""Caveats on a prediction: assumptions and omissions that a reader would not expect."""

from __future__ import annotations

from fournines.design.predict import identity
from fournines.design.predict.placement_groups import LARGE
from fournines.design.predict.racks import unfenceable_racks
from fournines.design.predict.rates import rates
from fournines.design.predict.visible import offered, self_hosted
from fournines.model.cloud import Cloud
from fournines.model.evacuation import guests_per_host
from fournines.services.ceph.options import options as ceph_options


def remarks(cloud: Cloud) -> list[str]:
    found: list[str] = []
    controllers = cloud.services["pacemaker"].hosts if "pacemaker" in cloud.services else ()
    if len(controllers) > 1 and not any(host.bmc for host in controllers):
        found.append(
            "No controller can be fenced, so Pacemaker starts no resources (nines explain FENCE-NONE). The figures "
            "assume that STONITH is disabled, and that an operator confirms each host failure before singleton "
            "resources fail over."
        )
    if undeclared := sum(not (host.rack and host.feeds and host.switches) for host in cloud.hosts):
        found.append(
            f"{undeclared} of {len(cloud.hosts)} hosts have no declared rack, feeds or switches (nines explain "
            "DOMAIN-UNKNOWN). Their shared failures are not counted, so the figures are optimistic."
        )
    if rates(cloud)["failover"].counted:
        found += _recovery(cloud)
    if public := [each.network for each in cloud.public_vips if each.network != "management"]:
        found.append(
            f"Customers reach the APIs through the {public[0]} network. Its gateway and the routers beyond it are not "
            "counted."
        )
    ceph, stored = ceph_options(cloud), len(cloud.having("storage"))
    if stored >= LARGE and ceph.size - ceph.min_size == 1:
        found.append(
            f"Two of the {stored} storage hosts block the placement groups that they share, and such overlaps grow "
            "with the cluster. Let Ceph tolerate two failures (services.ceph: size 5, min_size 3), or use fewer, "
            "larger hosts (docs/plan/scale.md)."
        )
    if text := identity.summary(cloud):
        counted = " The figures include Keystone's downtime there, but not the link between the regions."
        if cloud.keystone_pair:
            minutes = identity.promotion_s(cloud) / 60
            counted += f" A promotion ends an outage after {minutes:g} minutes (rates.failover.repair_hours)."
        found.append(text + counted if cloud.identity else text)
    unpredicted = [each for each in offered(cloud) if each not in self_hosted(cloud)]
    if others := [each.name for each in unpredicted if not identity.depends(cloud, each)]:
        found.append(f"No prediction for externally operated services: {', '.join(others)}.")
    return found


def _recovery(cloud: Cloud) -> list[str]:
    """The assumptions behind the waits for an operator and the evacuations."""
    minutes = rates(cloud)["failover"].repair_hours * 60
    found = [
        f"An operator is taken to respond in {minutes:g} minutes (rates.failover.repair_hours): to a failed failover, "
        "and wherever the cloud waits for `nines lost`."
    ]
    if unfenceable_racks(cloud):
        found[0] += " The guests of a lost rack wait that long (nines explain FENCE-RACK)."
    if "instance-ha" in cloud.services and len(cloud.having("compute")) > 1:
        guests = guests_per_host(cloud)
        seconds = cloud.timers.guest_failover(guests)
        found.append(
            f"A compute host is taken to run {guests} guest{'s' if guests > 1 else ''} (load.guests), so its "
            f"evacuation takes up to {seconds:.0f} s."
        )
    return found


def growth_remarks(before: Cloud, after: Cloud) -> list[str]:
    """For a comparison: the added hosts that are not spares, and can raise the downtime."""
    found: list[str] = []
    if len(after.having("storage")) > len(before.having("storage")) >= 3:
        found.append(
            "More storage hosts add capacity, not redundancy: each holds replicas, so more failures can overlap."
        )
    controllers = len(after.having("control"))
    if controllers > len(before.having("control")) and controllers % 2 == 0:
        found.append(f"A quorum of {controllers} controllers tolerates no more failures than one of {controllers - 1}.")
    return found
