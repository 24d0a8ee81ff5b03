"""Typed access to the JSON object that a member prints; see `Monitored.facts`."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Self

from fournines.services import FactsByHost

EMPTY: Mapping[str, Any] = MappingProxyType({})


class Unread(dict[str, Any]):
    """What little a member reported whose host did not respond, or whose facts timed out. It may be in any state."""


class Facts:
    """A subclass declares each key, with the default for when it is null or missing, as on hosts of an earlier release.

    False if the member did not respond. Its defaults then mean unknown.
    """

    def __init__(self, reported: Mapping[str, Any] | None) -> None:
        self._responded = bool(reported)
        self.unread = isinstance(reported, Unread)
        """A status line must not take this member for down."""
        vars(self).update({key: value for key, value in (reported or {}).items() if value is not None})

    def __bool__(self) -> bool:
        return self._responded

    @classmethod
    def by_host(cls, reported: FactsByHost) -> dict[str, Self]:
        return {host: cls(each) for host, each in reported.items()}
