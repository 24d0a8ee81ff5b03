"""A three-way split of the Galera cluster during commits.

One member may then hold acknowledged rows that the other two dropped. If those two continued without it, the rows would
be lost and the members' tables would diverge.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from galera_support import member_status, wait_for_status
from running_lab import RunningLab, wait_until

from fournines.services.galera.onhost.galera_drain import LEAVING
from fournines.services.supervision.outlier import PORT

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1500),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

ALL, TWO = ["c1", "c2", "c3"], ["c1", "c2"]
SYNCED = "running Primary Synced"
TABLE = "fournines.split"
ACKNOWLEDGED = "/var/tmp/nines-test-acknowledged"
CUT, LOSS = "nines_test_split", "nines_test_loss"
DROP_ALL = "tcp sport 4567 drop; tcp dport 4567 drop"
DROP_DATA = "tcp sport 4567 meta length > 64 drop; tcp dport 4567 meta length > 64 drop"
"""Drops the member's outgoing data but not its TCP ACKs, so it still receives from the others."""
WRITES = f"""
for client in 1 2 3 4; do
    seq ${{client}}00000 ${{client}}99999 | sed 's/.*/INSERT INTO {TABLE} VALUES (&); SELECT &;/' | mariadb -N -n &
done 2> /dev/null | grep '^[0-9]' > {ACKNOWLEDGED}
sync {ACKNOWLEDGED}
"""
"""Inserts rows until the first error, and records the acknowledged ones."""


def drop(lab: RunningLab, host: str, table: str, rules: str) -> None:
    chain = f"chain output {{ type filter hook output priority raw - 10; oif lo accept; {rules}; }}"
    lab.on(host, "nft", "-f", "-", stdin=f"table inet {table} {{\n{chain}\n}}\n")


def heal(lab: RunningLab, hosts: list[str], table: str = CUT) -> None:
    for host in hosts:
        lab.on(host, "sh", "-c", f"nft delete table inet {table} 2> /dev/null || true")


def seqno(lab: RunningLab, host: str) -> int:
    return json.loads(lab.on(host, "sh", "-c", "curl -s http://$(hostname):9200/state"))["seqno"]


def rows(lab: RunningLab, host: str) -> set[str]:
    return {*lab.on(host, "mariadb", "-N", "-e", f"SET wsrep_sync_wait = 1; SELECT id FROM {TABLE}").split()}


def split(lab: RunningLab, *, ahead: bool) -> None:
    """Isolate every member, with c3 ahead of the others or not. That is random, about 50:50, so this retries."""
    for _ in range(15):
        lab.on("c3", "mariadb", "-e", f"CREATE OR REPLACE TABLE {TABLE} (id INT PRIMARY KEY)")
        with ThreadPoolExecutor() as pool:
            if ahead:
                pool.submit(lab.on, "c3", "sh", "-c", WRITES)
                wait_until(lambda: bool(rows(lab, "c3")), "c3 to write")
            drop(lab, "c3", CUT, DROP_DATA)
            for cut in [pool.submit(drop, lab, host, CUT, DROP_ALL) for host in ALL]:
                cut.result()
        wait_for_status(lab, ALL, "non-Primary")
        if (seqno(lab, "c3") > max(seqno(lab, host) for host in TWO)) is ahead:
            return
        heal(lab, ALL)
        wait_for_status(lab, ALL, SYNCED)
    raise AssertionError("no split had the wanted outcome")


def assert_nothing_lost(lab: RunningLab) -> None:
    wait_for_status(lab, ALL, SYNCED)
    acknowledged = {*lab.on("c3", "cat", ACKNOWLEDGED).split()}
    assert acknowledged
    assert acknowledged <= rows(lab, "c1")
    assert rows(lab, "c1") == rows(lab, "c2") == rows(lab, "c3")


@pytest.fixture
def restored_lab(lab: RunningLab) -> Iterator[RunningLab]:
    yield lab
    if lab.power("c3").power() == "off":
        heal(lab, TWO)
        lab.nines("up", "--no-guest", timeout=900)
    heal(lab, ALL)
    heal(lab, ["c3"], LOSS)
    lab.on("c3", "systemctl", "start", "--no-block", "mariadb")
    lab.wait_healthy(600)
    lab.on("c3", "mariadb", "-e", f"DROP TABLE IF EXISTS {TABLE}")
    # Reset its ejection history, which would lengthen the hold-down in other tests.
    lab.on("c3", "systemctl", "restart", "outlier")
    lab.wait_healthy()


def test_two_continue_without_a_stopped_member_that_is_not_ahead(restored_lab: RunningLab) -> None:
    """Galera alone would wait for the third. A member with packet loss can split the cluster as it leaves."""
    split(restored_lab, ahead=False)
    restored_lab.on("c3", "touch", LEAVING)
    restored_lab.on("c3", "systemctl", "stop", "mariadb")
    heal(restored_lab, ALL)
    wait_for_status(restored_lab, TWO, SYNCED)
    assert member_status(restored_lab, "c3").startswith("down")


def test_an_ejected_member_that_is_ahead_returns_with_its_commits(restored_lab: RunningLab) -> None:
    split(restored_lab, ahead=True)
    before = len(restored_lab.unit_log("c3", "outlier"))
    drop(restored_lab, "c3", LOSS, f"udp sport {PORT} numgen inc mod 3 == 0 drop")
    wait_for_status(restored_lab, ["c3"], "down")
    heal(restored_lab, ALL)
    wait_for_status(restored_lab, TWO, SYNCED)
    assert "too few peers in service: returning to service" in restored_lab.unit_log("c3", "outlier")[before:]
    heal(restored_lab, ["c3"], LOSS)
    # Until the loss ended, c3 could eject itself again. It reports Synced while it drains.
    restored_lab.wait_healthy(600)
    assert_nothing_lost(restored_lab)


def test_two_wait_for_a_powered_off_member_that_may_be_ahead(restored_lab: RunningLab) -> None:
    split(restored_lab, ahead=True)
    restored_lab.power("c3").power_off()
    heal(restored_lab, TWO)

    def waits_for_c3(host: str) -> bool:
        size = restored_lab.on(host, "mariadb", "-N", "-e", "SHOW STATUS LIKE 'wsrep_cluster_size'").split()[1]
        return size == "2" and member_status(restored_lab, host).endswith("no response from c3")

    wait_until(lambda: all(map(waits_for_c3, TWO)), "c1 and c2 to reconnect and wait for c3")
    restored_lab.nines("up", "--no-guest", timeout=900)
    assert_nothing_lost(restored_lab)
