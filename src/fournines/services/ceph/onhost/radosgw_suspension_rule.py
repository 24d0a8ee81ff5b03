"""When a project's RGW user is suspended, and when that is lifted."""

from collections.abc import Mapping
from typing import Any, Literal, NamedTuple

Action = Literal["suspend", "enable"]


class Revision(NamedTuple):
    """One state of an RGW user's record."""

    number: int
    """Each write raises it by one, even one that changes nothing."""
    digest: str
    """Of everything but the field `suspended`."""


def enabled(project: str, records: "Mapping[str, Mapping[str, Any]]") -> "bool | None":
    """Whether the project and its domain are enabled. None: `records`, Keystone's projects and domains, do not say."""
    own = records.get(project, {})
    both = (own.get("enabled"), records.get(own.get("domain_id", ""), {}).get("enabled"))
    if False in both:
        return False
    return True if all(both) else None


def decide(
    project_enabled: bool, suspended: bool, user: Revision, mark: "Revision | None"
) -> "tuple[Action | None, Revision | None]":
    """(what to do to the user, its next mark). A mark is the last revision at which a suspension was only ours.

    Invariants:
    - The user of a project that is not enabled ends up suspended.
    - An operator's suspension is never lifted, whether it came before ours or after. One that comes after changes no
      field, so a suspension stays ours only across a single write that changed something else.
    - A run may be killed anywhere, if it stores a new mark before it acts and removes one afterwards.
    """
    if not suspended:
        if not project_enabled:
            return "suspend", Revision(user.number + 1, user.digest)
        # RGW suspends the buckets before their user, so a killed run may have left some suspended.
        return ("enable" if mark else None), None
    if mark is None:
        return None, None
    changed_otherwise = user.number == mark.number + 1 and user.digest != mark.digest
    if user != mark and not changed_otherwise:
        return None, None
    return ("enable", None) if project_enabled else (None, user)
