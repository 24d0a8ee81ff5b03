"""The message for a name under `services` that is not in the catalogue."""

from __future__ import annotations

import difflib
from collections.abc import Collection

from fournines.model.spec.problems import Mark, Problem, show

OTHER_PROJECTS = frozenset(
    {
        *("adjutant", "blazar", "cloudkitty", "cyborg", "freezer", "ironic"),
        *("kuryr", "magnum", "manila", "mistral", "monasca", "murano", "sahara", "senlin", "skyline"),
        *("solum", "storlets", "swift", "tacker", "trove", "venus", "vitrage", "watcher", "zaqar", "zun"),
    }
)
"""OpenStack projects, present and retired, that the catalogue does not have."""

_PROVIDED_BY = {
    "ceph-mon": "ceph",
    "ceph-rgw": "radosgw",
    "dashboard": "horizon",
    "keepalived": "pacemaker",
    "mariadb": "galera",
    "mysql": "galera",
    "ovn": "neutron",
    "rgw": "radosgw",
    "swift": "radosgw",
}
_TYPO = 0.75
"""Minimum similarity of a typo: two swapped letters in a name of four."""


def unknown_service(mark: Mark, name: str, known: Collection[str], where: str = "services") -> Problem:
    word = name.lower()[:60]
    hints: list[str] = []
    if word in OTHER_PROJECTS and word not in known:
        hints.append(f"nines does not deploy the OpenStack project {word.capitalize()}")
    if _PROVIDED_BY.get(word) in known:
        hints.append(f"its counterpart here is {_PROVIDED_BY[word]}")
    if not hints:
        near = difflib.get_close_matches(word, known, n=1, cutoff=_TYPO)
        hints.append(f"did you mean {near[0]}?" if near else "`nines schema` lists the services")
    return Problem(mark, f"{where}: unknown service {show(name)}; {'; '.join(hints)}", code="FILE-UNKNOWN-NAME")
