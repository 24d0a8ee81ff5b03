"""What a region loses along with the region that runs its Keystone."""

from __future__ import annotations

from fournines.design.predict.visible import Visible, self_hosted
from fournines.model.cloud import Cloud


def depends(cloud: Cloud, visible: Visible) -> bool:
    """Whether the user-visible service needs the Keystone of another region."""
    seen: set[str] = set()
    pending = list(visible.needs) if cloud.identity else []
    while pending:
        need = pending.pop()
        if need.target in cloud.services.keys() - seen and not need.soft and (visible.changes or not need.changes):
            seen.add(need.target)
            pending += cloud.services[need.target].needs
    return "keystone" in seen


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
