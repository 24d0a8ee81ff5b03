"""What a region loses along with the region that runs its Keystone."""

from __future__ import annotations

from fournines.design.predict.visible import Visible, hard_dependencies, self_hosted
from fournines.model.cloud import Cloud


def depends(cloud: Cloud, visible: Visible) -> bool:
    """Whether the user-visible service needs the Keystone of another region."""
    return bool(cloud.identity) and "keystone" in hard_dependencies(cloud, visible.needs, changes=visible.changes)


def summary(cloud: Cloud) -> str:
    """Empty for a cloud without other regions."""
    if cloud.regions:
        return (
            f"Keystone and Horizon also serve {', '.join(cloud.regions)}: while {cloud.region} is down, no region has "
            f"logins, APIs or instance HA. {cloud.region} depends on no other region."
        )
    if cloud.identity is None:
        return ""
    lost = ["logins", "the dashboard", *(each.title for each in self_hosted(cloud) if depends(cloud, each))]
    lost += ["instance HA"] if "instance-ha" in cloud.services else []
    kept = [each.title for each in self_hosted(cloud) if not depends(cloud, each)]
    text = f"While {cloud.identity.region} is down or unreachable, {cloud.region} loses {', '.join(lost)}."
    return f"{text} Not affected: {', '.join(kept)}." if kept else text
