"""Galera's group falls into three pieces in the middle of commits, on the standing lab.

One member may then hold rows that it has acknowledged, and the other two have dropped. Until these tests the two went
on without it: the rows were lost, and its tables differed from theirs for good.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from standing_lab import Standing, until
from test_galera import awaited, status
from test_outlier import said

from fournines.services.galera.onhost.galera_drain import LEAVING
from fournines.services.supervision.outlier import PORT

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1500),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

EVERY, TWO = ["c1", "c2", "c3"], ["c1", "c2"]
SYNCED = "running Primary Synced"
TABLE = "fournines.split"
ACKNOWLEDGED = "/var/tmp/nines-test-acknowledged"
CUT, LOSS = "nines_test_split", "nines_test_loss"
APART = "tcp sport 4567 drop; tcp dport 4567 drop"
UNHEARD = "tcp sport 4567 meta length > 64 drop; tcp dport 4567 meta length > 64 drop"
"""Its words are lost, not TCP's acknowledgements: it goes on hearing the others."""
WRITES = f"""
for client in 1 2 3 4; do
    seq ${{client}}00000 ${{client}}99999 | sed 's/.*/INSERT INTO {TABLE} VALUES (&); SELECT &;/' | mariadb -N -n &
done 2> /dev/null | grep '^[0-9]' > {ACKNOWLEDGED}
sync {ACKNOWLEDGED}
"""
"""Until the first error."""


def drop(standing: Standing, host: str, table: str, rules: str) -> None:
    chain = f"chain output {{ type filter hook output priority raw - 10; oif lo accept; {rules}; }}"
    standing.on(host, "nft", "-f", "-", stdin=f"table inet {table} {{\n{chain}\n}}\n")


def heal(standing: Standing, hosts: list[str], table: str = CUT) -> None:
    for host in hosts:
        standing.on(host, "sh", "-c", f"nft delete table inet {table} 2> /dev/null || true")


def position(standing: Standing, host: str) -> int:
    return json.loads(standing.on(host, "sh", "-c", "curl -s http://$(hostname):9200/state"))["seqno"]


def rows(standing: Standing, host: str) -> set[str]:
    return {*standing.on(host, "mariadb", "-N", "-e", f"SET wsrep_sync_wait = 1; SELECT id FROM {TABLE}").split()}


def split(standing: Standing, *, ahead: bool) -> None:
    """Each member is alone; c3 holds more than the others, or does not. Which, is luck: about every other time."""
    for _ in range(15):
        standing.on("c3", "mariadb", "-e", f"CREATE OR REPLACE TABLE {TABLE} (id INT PRIMARY KEY)")
        with ThreadPoolExecutor() as pool:
            if ahead:
                pool.submit(standing.on, "c3", "sh", "-c", WRITES)
                until(lambda: bool(rows(standing, "c3")), "c3 to write")
            drop(standing, "c3", CUT, UNHEARD)
            for cut in [pool.submit(drop, standing, host, CUT, APART) for host in EVERY]:
                cut.result()
        awaited(standing, EVERY, "non-Primary")
        if (position(standing, "c3") > max(position(standing, host) for host in TWO)) is ahead:
            return
        heal(standing, EVERY)
        awaited(standing, EVERY, SYNCED)
    raise AssertionError("no split came out so")


def nothing_is_lost(standing: Standing) -> None:
    awaited(standing, EVERY, SYNCED)
    acknowledged = {*standing.on("c3", "cat", ACKNOWLEDGED).split()}
    assert acknowledged
    assert acknowledged <= rows(standing, "c1")
    assert rows(standing, "c1") == rows(standing, "c2") == rows(standing, "c3")


@pytest.fixture
def mended(standing: Standing) -> Iterator[Standing]:
    yield standing
    if standing.power("c3").power() == "off":
        heal(standing, TWO)
        standing.nines("up", "--no-guest", timeout=900)
    heal(standing, EVERY)
    heal(standing, ["c3"], LOSS)
    standing.on("c3", "systemctl", "start", "--no-block", "mariadb")
    standing.well(600)
    standing.on("c3", "mariadb", "-e", f"DROP TABLE IF EXISTS {TABLE}")
    # Or it would remember that it has left, and stay away for longer in other tests.
    standing.on("c3", "systemctl", "restart", "outlier")
    standing.well()


def test_two_go_on_without_one_that_has_left_and_holds_no_more(mended: Standing) -> None:
    """Galera by itself waits for the third. One that loses packets may split the group as it leaves."""
    split(mended, ahead=False)
    mended.on("c3", "touch", LEAVING)
    mended.on("c3", "systemctl", "stop", "mariadb")
    heal(mended, EVERY)
    awaited(mended, TWO, SYNCED)
    assert status(mended, "c3").startswith("down")


def test_one_that_lost_packets_and_left_with_more_than_the_others_brings_it_back(mended: Standing) -> None:
    split(mended, ahead=True)
    before = len(said(mended, "c3"))
    drop(mended, "c3", LOSS, f"udp sport {PORT} numgen inc mod 3 == 0 drop")
    awaited(mended, ["c3"], "down")
    heal(mended, EVERY)
    awaited(mended, TWO, SYNCED)
    assert "too few peers in service: returning to service" in said(mended, "c3")[before:]
    heal(mended, ["c3"], LOSS)
    # Until the loss ended, c3 could eject itself again. It reports Synced while it drains.
    mended.well(600)
    nothing_is_lost(mended)


def test_two_wait_for_one_that_is_off_and_may_hold_more(mended: Standing) -> None:
    split(mended, ahead=True)
    mended.power("c3").power_off()
    heal(mended, TWO)

    def has_decided(host: str) -> bool:
        size = mended.on(host, "mariadb", "-N", "-e", "SHOW STATUS LIKE 'wsrep_cluster_size'").split()[1]
        return size == "2" and status(mended, host).endswith("no response from c3")

    until(lambda: all(map(has_decided, TWO)), "c1 and c2 to be together, and to wait for c3")
    mended.nines("up", "--no-guest", timeout=900)
    nothing_is_lost(mended)
