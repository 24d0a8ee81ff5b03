"""Restart one daemon with a syntax error in its configuration files.

The daemon exits at once, as does every restart, so the other members must serve without it.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults import Means
from fournines.drills.faults._overlay import Change, OverlayFault
from fournines.errors import DrillError
from fournines.model.cloud import Host as Specified
from fournines.model.resources import File, Resource, Unit

# Prepended: at the end of the file, the line could fall in a section that the daemon ignores.
_TYPO = "this is an operator's typo {\n"
_STRICT = (".conf", ".cfg", ".cnf", ".lua", ".py")
"""Suffixes of the files whose parsers reject an unknown line."""
_LENIENT = ("/etc/memcached.conf",)
"""Exceptions whose parsers skip it."""


class BadConfiguration(OverlayFault):
    name = "bad-configuration"
    letter = "A"
    down = True

    def change(self, means: Means, host: Specified, units: Sequence[Unit], resources: Sequence[Resource]) -> Change:
        files = {each.path for each in resources if isinstance(each, File)}
        read = {path for unit in units for path in (*unit.reads, *unit.reload_reads) if path in files}
        found = sorted(path for path in read if _is_strict(path))
        if not found:
            raise DrillError(
                f"{units[0].name} on {host.name} has no configuration file that a typo would break",
                "choose another daemon",
                code="TARGET-UNSUITABLE",
            )
        changes = {path: {"prepend": _TYPO} for path in found}
        return Change(tuple(unit.name for unit in units), changes, "restart")


def _is_strict(path: str) -> bool:
    """systemd ignores invalid lines in its own files."""
    lenient = path.startswith("/etc/systemd/") or path in _LENIENT
    return path.startswith("/etc/") and path.endswith(_STRICT) and not lenient
