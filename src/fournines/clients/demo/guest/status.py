"""Parses the guest's HTTP responses.

GET /                  `GuestStatus`, as JSON
GET /cgi-bin/write     {"microseconds": 8123} after a synced write; 503 if the write failed
GET /cgi-bin/disks     {"disks": ["d8e02d56-2648-49a3-"]}, the serials of the disks that are readable now
GET /cgi-bin/renew     `Renewal`, as JSON, after a DHCPACK for the guest's address; 503 if none came
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar, cast

from fournines.errors import NinesError

_Kind = TypeVar("_Kind")


@dataclass(frozen=True, slots=True)
class Lease:
    """The guest's latest DHCP lease."""

    address: str
    """With the prefix length, such as `10.0.2.15/24`."""
    mtu: int
    """The interface's actual MTU."""
    routes: str
    """Space-separated `NETWORK GATEWAY` pairs. The gateway 0.0.0.0 means on-link."""
    server: str
    seconds: int
    """The lease time, counted from `age` seconds ago."""
    renewals: int
    """Renewals since boot."""
    age: float
    """Seconds since it was bound or renewed."""


@dataclass(frozen=True, slots=True)
class Renewal:
    """The DHCPACK for a broadcast request of the guest's own address."""

    address: str
    server: str
    seconds: float
    """From the start of the DHCP client to the acknowledgement."""


@dataclass(frozen=True, slots=True)
class GuestStatus:
    """One status report of a guest."""

    hostname: str
    """From metadata, else from DHCP, else `guest`."""
    boot_id: str
    """Changes with each boot, and survives a live migration."""
    uuid: str | None
    """The Nova server id; None until metadata has been fetched."""
    uptime: float
    """Seconds since its kernel started."""
    lease: Lease | None
    """None without a valid lease."""
    counter: int | None
    """The highest count that the disk has acknowledged. It rises once a second and must never decrease. None until the
    disk is mounted and read."""
    counter_age: float | None
    """Seconds since the disk acknowledged the counter; grows while the disk stalls or fails. Without a counter: seconds
    since the first mount attempt, and None before that."""
    disk_error: str
    """The error of the last attempt; empty after a success."""


def parse(body: str | bytes) -> GuestStatus:
    """Parse the response to GET /. Raises NinesError if it is invalid."""
    return _read(body, "status", _status)


def written(body: str | bytes) -> float:
    """Parse the response to GET /cgi-bin/write: seconds for write and fsync. Raises NinesError if it is invalid."""
    return _read(body, "write", lambda data: _get(data, "microseconds", int) / 1e6)


def disks(body: str | bytes) -> list[str]:
    """Parse the response to GET /cgi-bin/disks: serials, the first 20 characters of volume ids.

    Raises NinesError if it is invalid.
    """
    return _read(body, "disks", _disks)


def renewed(body: str | bytes) -> Renewal:
    """Parse the response to GET /cgi-bin/renew. Raises NinesError if it is invalid."""
    return _read(
        body,
        "DHCP",
        lambda data: Renewal(
            _get(data, "address", str), _get(data, "server", str), _get(data, "microseconds", int) / 1e6
        ),
    )


def _read(body: str | bytes, topic: str, take: Callable[[Mapping[str, Any]], _Kind]) -> _Kind:
    try:
        return take(_mapping(json.loads(body)))
    except (KeyError, TypeError, ValueError) as error:
        raise NinesError(
            f"invalid {topic} response from the guest ({error!r}): {body[:200]!r}", code="DEMO-BAD-RESPONSE"
        ) from error


def _status(data: Mapping[str, Any]) -> GuestStatus:
    uptime = _get(data, "uptime", float)
    lease, disk = data["lease"], data["disk"]
    counted = _mapping(disk) if disk is not None else None
    return GuestStatus(
        hostname=_get(data, "hostname", str),
        boot_id=_get(data, "boot_id", str),
        uuid=_get(data, "uuid", str) or None,
        uptime=uptime,
        lease=_lease(_mapping(lease), uptime) if lease is not None else None,
        counter=_get(counted, "counter", int) if counted and counted["counter"] is not None else None,
        counter_age=uptime - _get(counted, "at", float) if counted else None,
        disk_error=_get(counted, "error", str) if counted else "",
    )


def _disks(data: Mapping[str, Any]) -> list[str]:
    found = data["disks"]
    if not isinstance(found, list) or not all(isinstance(each, str) for each in cast("list[object]", found)):
        raise TypeError(f"disks is {found!r}")
    return cast("list[str]", found)


def _lease(data: Mapping[str, Any], uptime: float) -> Lease:
    return Lease(
        address=_get(data, "address", str),
        mtu=_get(data, "mtu", int),
        routes=_get(data, "routes", str),
        server=_get(data, "server", str),
        seconds=_get(data, "seconds", int),
        renewals=_get(data, "renewals", int),
        age=uptime - _get(data, "at", float),
    )


def _mapping(value: Any) -> Mapping[str, Any]:
    if not isinstance(value, dict):
        raise TypeError(f"{type(value).__name__} instead of an object")
    return cast(Mapping[str, Any], value)


def _get(data: Mapping[str, Any], key: str, kind: type[_Kind]) -> _Kind:
    value = data[key]
    if kind is float and type(value) is int:
        value = float(value)
    if type(value) is not kind:
        raise TypeError(f"{key} is {value!r}")
    return value
