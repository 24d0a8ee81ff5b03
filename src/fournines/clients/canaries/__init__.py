"""Probes for `nines watch` that a member can run for years: each verifies and removes its own writes, by API alone.

Each module here is one, found automatically. Their resources are named `Api.canary`, which differs between watchers.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from functools import cache
from typing import ClassVar, Literal

from fournines.clients.probes import ApiProbe, Session, api_probe
from fournines.registry import instances


class Canary(ApiProbe):
    """It ignores `--speed`: its requests must not overlap."""

    flag: ClassVar[Literal["writes", "s3", "canary"]] = "writes"
    column = "write"
    interval_s = 30
    deadline_s = 20

    @property
    def writes(self) -> bool:
        return self.flag != "canary"

    async def remove(self, session: Session) -> None:
        """Delete what is left of its requests. Raises as `once`."""


@cache
def canaries() -> Mapping[str, Canary]:
    return instances(sys.modules[__name__], Canary)


def probe_named(name: str) -> ApiProbe:
    """A canary, or a probe of drills."""
    return canaries().get(name) or api_probe(name)
