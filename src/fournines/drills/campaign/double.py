"""Combines two faults into one drill, from their names alone. Pure."""

from __future__ import annotations

from fournines.drills.faults import AND, recorded
from fournines.drills.targets import LEADERS, NO_TARGET

Aimed = tuple[str, str]
"""(fault, target)"""


def combine_faults(one: Aimed, other: Aimed) -> Aimed | None:
    """The combined fault, or None if the two are incompatible.

    A fault that silences its hosts goes second, since nothing can be injected on them afterwards.
    """
    if NO_TARGET in (one[1], other[1]):
        return None
    known = [recorded(*each) for each in (one, other)]
    silent = [bool(each and each.silences) for each in known]
    clash = one[0] == other[0] or (known[0] and known[1] and known[0].clashes(known[1]))
    if (clash or all(silent)) and not _are_disjoint(one[1], other[1]):
        return None
    first, second = (other, one) if silent[0] and not silent[1] else (one, other)
    return f"{first[0]}{AND}{second[0]}", f"{first[1]}{AND}{second[1]}"


def _are_disjoint(one: str, other: str) -> bool:
    """Whether the targets are certain to be different hosts. A leader is not known in advance."""
    hosts = [{word.partition(":")[2] or word for word in target.split(",")} for target in (one, other)]
    return not hosts[0] & hosts[1] and not (hosts[0] | hosts[1]) & {*LEADERS, "primary"}
