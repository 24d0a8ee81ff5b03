"""Names of the OpenStack resources that nines creates in the admin project. Cleanup finds them by name and project."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

DEMO: Final = "nines-demo"
"""Name of the demo's resources."""
EXTERNAL: Final = "external"
"""Name of the external network, which other projects use too."""
ENCRYPTED_TYPE: Final = "encrypted"
"""Name of the volume type with LUKS that a new cloud gets."""
PROBE_PREFIX: Final = "fournines-probe"
"""Name prefix of the resources that probes create in a drill."""
WATCH_PREFIX: Final = "fournines-watch"
"""The same for `nines watch`. The prefixes differ so that drills and watches each remove only their own."""


def some(names: Sequence[str], most: int = 5) -> str:
    """The first few, and how many more there are."""
    return ", ".join(names[:most]) + (f" and {len(names) - most} more" if len(names) > most else "")
