"""A round trip through each API as a client makes it: create, read and delete, through the VIP.

Each service has one module here, found automatically. `run.verify` runs all of them.
"""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Mapping
from functools import cache
from typing import ClassVar

from fournines.clients.verify.client import NAME, Client, TripError
from fournines.registry import instances

__all__ = ["NAME", "Client", "Trip", "TripError", "catalogue"]


class Trip(ABC):
    """One service's round trip. Instances are stateless.

    Both methods raise TripError for a wrong response, and pass on the SDK's errors (`client.failures`).
    """

    name: ClassVar[str]
    """The service that it verifies."""
    creates_guest: ClassVar[bool] = False
    """It takes much longer than the others, and runs only on request."""

    @abstractmethod
    def clean(self, at: Client) -> None:
        """Delete the leftovers of a killed run: all resources whose names start with `NAME`."""

    @abstractmethod
    def go(self, at: Client) -> str:
        """Create a resource, read it back and delete it. Returns a short summary of what was verified."""


@cache
def catalogue() -> Mapping[str, Trip]:
    """Every round trip of this folder by service, sorted. Raises TypeError when two modules claim one service."""
    return instances(sys.modules[__name__], Trip)
