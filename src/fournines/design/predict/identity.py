"""What a region loses along with the region that runs its Keystone."""

from __future__ import annotations

from dataclasses import replace

from fournines.design.faulttree.streams import Fixed, Stream
from fournines.design.predict.delays import until
from fournines.design.predict.rates import rates
from fournines.design.predict.visible import Visible, hard_dependencies, self_hosted
from fournines.model.cloud import Cloud


def depends(cloud: Cloud, visible: Visible) -> bool:
    """Whether the user-visible service needs the Keystone of another region."""
    return bool(cloud.identity) and "keystone" in hard_dependencies(cloud, visible.needs, changes=visible.changes)


def promotion_s(cloud: Cloud) -> float:
    """From the loss of Keystone until the standby serves. It needs an operator, like a failed failover."""
    return rates(cloud)["failover"].repair_hours * 3600


def until_promotion(cloud: Cloud, outage: Stream) -> Stream:
    """The identity region's outage, with the mean duration that is left if a promotion ends the long ones."""
    if cloud.keystone_pair is None or not outage.mean_s:
        return outage
    limit, mean = promotion_s(cloud), outage.mean_s
    capped = min(mean, limit) if isinstance(outage.spread, Fixed) else until(limit, mean)
    return replace(outage, mean_s=capped)


def summary(cloud: Cloud) -> str:
    """Empty for a cloud without other regions."""
    pair = cloud.keystone_pair
    until = f" An operator ends that by promoting {pair.standby.region}." if pair else ""
    if cloud.regions:
        needs = (
            f"needs {pair.standby.region} or an operator only after a blackout"
            if pair
            else "depends on no other region"
        )
        return (
            f"Keystone and Horizon also serve {', '.join(cloud.regions)}: while {cloud.region} is down, no region has "
            f"logins, APIs or instance HA.{until} {cloud.region} {needs}."
        )
    if cloud.identity is None:
        return ""
    lost = ["logins", "the dashboard", *(each.title for each in self_hosted(cloud) if depends(cloud, each))]
    lost += ["instance HA"] if "instance-ha" in cloud.services else []
    kept = [each.title for each in self_hosted(cloud) if not depends(cloud, each)]
    text = f"While {cloud.identity.region} is down or unreachable, {cloud.region} loses {', '.join(lost)}.{until}"
    return f"{text} Not affected: {', '.join(kept)}." if kept else text
