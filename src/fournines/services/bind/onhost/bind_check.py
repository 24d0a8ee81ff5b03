"""Checks name servers.

bind_check.py responds ZONE ADDRESS...   each responds, even if it lacks the zone
bind_check.py serves ZONE ADDRESS...     each has loaded the zone
bind_check.py facts ADDRESS              compares the server with Designate's database, and prints JSON
"""

import json
import sys
from collections.abc import Callable, Iterable, Sequence

from fournines.commands import output_of
from fournines.services.bind.onhost.dns_query import SOA, ask

LISTED = 20
_ZONES = (
    "SELECT name, serial, COALESCE(increment_serial, 0),"
    " TIMESTAMPDIFF(SECOND, COALESCE(updated_at, created_at), UTC_TIMESTAMP()), UNIX_TIMESTAMP()"
    " FROM designate.zones WHERE deleted = '0' AND action != 'DELETE' AND type != 'SECONDARY' AND serial > 1"
    " AND status != 'ERROR' ORDER BY serial DESC LIMIT 2000"
)
"""The most recently changed zones. One that all servers reject is in ERROR, and its owner's problem."""


def behind(zones: "Iterable[Sequence[str]]", served: "Callable[[str], int]") -> "dict[str, int]":
    """Zone -> the age in seconds of a change that the server lacks, the oldest first."""
    ages: dict[str, int] = {}
    for name, serial, awaits_serial, updated, now in zones:
        if served(name) < int(serial):
            # A serial is a Unix time.
            ages[name] = int(now) - int(serial)
        elif int(awaits_serial):
            ages[name] = int(updated)
    return dict(sorted(ages.items(), key=lambda each: -each[1])[:LISTED])


def facts(address: str) -> None:
    zones = [line.split("\t") for line in output_of("mariadb", "-N", "-B", stdin=_ZONES).splitlines()]
    late = behind(zones, lambda name: int(next(iter(ask(address, name, SOA).values), 0)))
    print(json.dumps({"zones": len(zones), "behind": late}))


def check(verb: str, zone: str, *addresses: str) -> None:
    for address in addresses:
        try:
            response = ask(address, zone, SOA)
        except OSError as error:
            sys.exit(f"{address} port 53: {error}")
        if verb == "serves" and not response.values:
            sys.exit(f"{address}: {response.status} for {zone}")


if __name__ == "__main__":
    if sys.argv[1] == "facts":
        facts(sys.argv[2])
    else:
        check(*sys.argv[1:])
