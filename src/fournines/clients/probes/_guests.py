"""Parses the demo guest's responses for probes."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from fournines.clients.demo.guest.status import GuestStatus, disks, parse
from fournines.clients.probes._http import Answer, ProbeError
from fournines.errors import NinesError

T = TypeVar("T")


def guest_status(answer: Answer) -> GuestStatus:
    """Raises ProbeError for an invalid response."""
    return _read(parse, answer)


def readable(answer: Answer) -> list[str]:
    """The serials of the disks that the guest can read. Raises ProbeError for an invalid response."""
    return _read(disks, answer)


def _read(parsed: Callable[[bytes], T], answer: Answer) -> T:
    try:
        return parsed(answer.want(200).body)
    except NinesError as error:
        raise ProbeError("body", error.message) from error
