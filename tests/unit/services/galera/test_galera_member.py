"""The Galera member agent: reading on-disk state, draining clients, starting, recovery and failback."""

from __future__ import annotations

import sys
import threading
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from subprocess import CompletedProcess
from types import SimpleNamespace

import pymysql
import pytest

from fournines.model.ports import Port
from fournines.model.timers import HEALTH_MAX_AGE_S
from fournines.services.galera.onhost import galera_data, galera_drain, galera_member, galera_peers
from fournines.services.galera.onhost.galera_data import read_grastate, read_view
from fournines.services.galera.onhost.galera_drain import (
    ALL_CONNECTIONS,
    EJECTED_DRAIN_S,
    IDLE_CONNECTIONS,
    KILL_IF_IDLE,
    PROXY_SWITCH_S,
    Drain,
    count_clients,
)
from fournines.services.galera.onhost.galera_member import SST_PORTS, STATUS_MAX_AGE_S, sst_port
from fournines.services.galera.onhost.galera_peers import fetch_states
from fournines.services.galera.onhost.galera_rule import NO_HISTORY, State
from fournines.services.galera.service import GaleraCluster

UUID = "2b09332e-e551-11f1-9e3b-6a39f5383d1a"
VIEW = "3 f408eaf7-e673-11f1-96de-b7100c692fb5 6"


@pytest.mark.parametrize(
    ("text", "position"),
    [
        (f"# GALERA saved state\nversion: 2.1\nuuid:    {UUID}\nseqno:   17\nsafe_to_bootstrap: 0\n", (UUID, 17)),
        (f"uuid:    {UUID}\nseqno:   -1\n", (UUID, None)),
        (f"uuid:    {NO_HISTORY}\nseqno:   -1\n", (NO_HISTORY, -1)),
        ("", (NO_HISTORY, -1)),
    ],
)
def test_grastate(text: str, position: tuple[str, int | None]):
    assert read_grastate(text) == position


def test_read_view():
    """The format of Galera 26.4.23."""
    text = (
        f"my_uuid: f5793e40-e673-11f1-88ac-b37c4253b73d\n#vwbeg\nview_id: {VIEW}\nbootstrap: 0\n"
        "member: f4 0\nmember: f5 0\n#vwend\n"
    )
    assert read_view(text) == (VIEW, 2)
    assert read_view("") == ("", 0)


def test_only_established_client_connections_are_counted():
    """/proc/net/tcp has addresses in the machine's byte order."""
    mine = f"{int.from_bytes(bytes([10, 0, 0, 1]), sys.byteorder):08X}"
    line = "   1: {}:{:04X} 0B00000A:A3C1 {} 00000000:00000000 00:00000000 00000000   104        0 1\n"
    lines = [
        "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n",
        line.format(mine, 3306, "0A"),  # the listener
        line.format(mine, 3306, "01"),
        line.format(mine, 3306, "06"),  # TIME_WAIT
        line.format(mine, 4567, "01"),  # another member
    ]
    assert count_clients(lines, "10.0.0.1") == 1


class FakeConnection:
    """A fake connection and cursor. Two clients are connected; the first disconnects before it is killed."""

    def __init__(self) -> None:
        self.statements: list[str] = []

    def __enter__(self) -> FakeConnection:
        return self

    def __exit__(self, *error: object) -> None:
        pass

    def cursor(self) -> FakeConnection:
        return self

    def fetchall(self) -> list[tuple[int]]:
        return [(7,), (8,)]

    def execute(self, statement: str) -> None:
        self.statements.append(statement)
        if statement == KILL_IF_IDLE.format(7):
            raise pymysql.OperationalError(1094, "Unknown thread id: 7")


@pytest.mark.parametrize(
    ("ejected", "clients_stay", "waited"),
    [(False, 0, 2), (False, 9, 9), (False, 99, 17), (True, 0, 0), (True, 3.5, 3.5), (True, 99, 5)],
)
def test_leave_waits_for_clients_with_a_shorter_timeout_when_ejected(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, ejected: bool, clients_stay: float, waited: float
):
    slept: list[float] = []

    def fake_count(address: str) -> int:
        assert (tmp_path / "leaving").exists(), "otherwise new clients may still arrive"
        return int(sum(slept) < clients_stay)

    def fake_fetch(peers: dict[str, str], name: str, mine: State) -> dict[str, State | None]:
        return {"c2": None if ejected else State("c2", "running", status="Primary", ready=True)}

    if ejected:
        (tmp_path / "ejected").touch()
    monkeypatch.setenv("MAINPID", "7")
    monkeypatch.setattr(galera_drain, "EJECTED", str(tmp_path / "ejected"))
    monkeypatch.setattr(galera_drain, "LEAVING", str(tmp_path / "leaving"))
    monkeypatch.setattr(galera_drain, "configuration", lambda: ("c1", "10.0.0.1", {"c2": "10.0.0.2"}))
    monkeypatch.setattr(galera_drain, "connected_clients", fake_count)
    monkeypatch.setattr(galera_drain, "fetch_states", fake_fetch)
    monkeypatch.setattr("fournines.polling.time", SimpleNamespace(sleep=slept.append, monotonic=lambda: sum(slept)))
    monkeypatch.setattr(galera_drain, "time", SimpleNamespace(sleep=slept.append))
    assert galera_drain.leave() == 0
    assert waited <= sum(slept) < waited + 0.2


def test_clients_are_drained_once_the_proxies_use_another_member(monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    """To a preferred member that is back, or to any member if this one is leaving. The most preferred member drains
    only when it is leaving."""
    leaving, ejected = tmp_path / "leaving", tmp_path / "ejected"
    monkeypatch.setattr(galera_drain, "LEAVING", str(leaving))
    monkeypatch.setattr(galera_drain, "EJECTED", str(ejected))
    now, back = 100.0, False
    members = {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"}
    monkeypatch.setattr(galera_drain.time, "monotonic", lambda: now)

    def fake_count(lines: object, address: str) -> int:
        return 2

    def fake_fetch(peers: dict[str, str], name: str, mine: State) -> dict[str, State]:
        return {each: State(each, "running", serves=back) for each in peers}

    monkeypatch.setattr(galera_drain, "count_clients", fake_count)
    monkeypatch.setattr(galera_drain, "fetch_states", fake_fetch)
    drains = {name: Drain(name, members) for name in members}
    servers = {name: FakeConnection() for name in members}

    def advance(seconds: int) -> None:
        nonlocal now
        for _ in range(seconds):
            now += 1
            for name, drain in drains.items():
                drain.poll(servers[name], State(name, "running"))

    advance(20)
    back = True
    advance(2)
    assert not any(server.statements for server in servers.values())
    advance(1)
    assert not servers["c1"].statements
    assert (
        servers["c2"].statements
        == servers["c3"].statements
        == [IDLE_CONNECTIONS, KILL_IF_IDLE.format(7), KILL_IF_IDLE.format(8)]
    )
    leaving.touch()
    advance(2)
    assert not servers["c1"].statements
    advance(1)
    assert servers["c1"].statements == [IDLE_CONNECTIONS, KILL_IF_IDLE.format(7), KILL_IF_IDLE.format(8)]
    leaving.unlink()
    advance(60)
    leaving.touch()
    advance(3)
    assert servers["c1"].statements == 2 * [IDLE_CONNECTIONS, KILL_IF_IDLE.format(7), KILL_IF_IDLE.format(8)], (
        "a second drain is graceful too"
    )
    back = False
    servers["c1"].statements.clear()
    advance(5)
    assert not servers["c1"].statements, "no other member is known to be serving"
    ejected.touch()
    advance(3)
    assert servers["c1"].statements == [IDLE_CONNECTIONS, KILL_IF_IDLE.format(7), KILL_IF_IDLE.format(8)], (
        "an ejected host needs no peer's reply"
    )


def test_ejected_member_drains_at_every_poll_and_finally_kills_all(monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    """A pooled connection that survives until the shutdown fails the next request that uses it."""
    for name in ("LEAVING", "EJECTED"):
        (tmp_path / name).touch()
        monkeypatch.setattr(galera_drain, name, str(tmp_path / name))

    def fake_count(address: str) -> int:
        return 2

    monkeypatch.setattr(galera_drain, "connected_clients", fake_count)
    monkeypatch.setattr(galera_drain.time, "monotonic", lambda: 100 + tick / 2)
    drain, queries = Drain("c1", {"c1": "10.0.0.1", "c2": "10.0.0.2"}), list[str]()
    for tick in range(int(2 * (PROXY_SWITCH_S + EJECTED_DRAIN_S))):  # noqa: B007 - read by the fake clock
        drain.poll(server := FakeConnection(), State("c1", "running"))
        queries += server.statements[:1] or [""]
    assert queries == 4 * [""] + 4 * [IDLE_CONNECTIONS] + 2 * [ALL_CONNECTIONS]


def test_member_without_clients_does_not_read_the_tcp_table(monkeypatch: pytest.MonkeyPatch):
    reads: list[str] = []

    def fake_count(address: str) -> int:
        reads.append(address)
        return 0

    monkeypatch.setattr(galera_drain, "connected_clients", fake_count)
    for alone in (True, False):
        Drain("c2", {"c1": "10.0.0.1", "c2": "10.0.0.2"}).poll(FakeConnection(), State("c2", "running"), alone)
        assert bool(reads) != alone


def test_sst_port_differs_from_those_of_recent_starts():
    """A failed start takes at least 3 s, and its donor keeps connecting for half a minute."""
    for now in range(1_000_000, 1_000_400):
        earlier = {sst_port(now - ago) for ago in range(3, 60)}
        assert sst_port(now) not in earlier
    assert Port(SST_PORTS[0], last=SST_PORTS[-1]) in GaleraCluster.ports


def test_timer_model_matches_the_status_max_age():
    assert STATUS_MAX_AGE_S == HEALTH_MAX_AGE_S


def test_lost_member_is_omitted_only_while_unreachable(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    mine, back = State("c1", "waiting"), State("c3", "waiting")
    members = {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"}
    responses: dict[str, State | None] = {"10.0.0.2": None, "10.0.0.3": None}
    monkeypatch.setattr(galera_peers, "fetch_state", responses.get)
    monkeypatch.setattr(galera_peers, "LOST", str(tmp_path / "lost"))
    assert fetch_states(members, "c1", mine) == {"c1": mine, "c2": None, "c3": None}
    (tmp_path / "lost").write_text("c3\n")
    assert fetch_states(members, "c1", mine) == {"c1": mine, "c2": None}
    responses["10.0.0.3"] = back
    assert fetch_states(members, "c1", mine) == {"c1": mine, "c2": None, "c3": back}


@pytest.mark.parametrize(("lost", "sql"), [(False, "SET GLOBAL wsrep_provider_pc_bootstrap = ON"), (True, "SHUTDOWN")])
def test_running_member_bootstraps_in_place_unless_a_lost_member_may_be_ahead(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, lost: bool, sql: str
) -> None:
    """An in-place bootstrap keeps the cluster UUID; only a restart can change it."""
    mine = State("c2", "running", UUID, 17, "non-Primary", "Initialized", view=VIEW, view_size=2, size=1)

    def fake_fetch(members: object, name: str, mine: State) -> dict[str, State | None]:
        others: dict[str, State | None] = {} if lost else {"c1": State("c1", "waiting", UUID, 16)}
        return {**others, "c2": mine, "c3": State("c3", "waiting", UUID, 9)}

    server, now = FakeConnection(), [1000.0]
    monitor = galera_member.Monitor("c2", {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"})
    monkeypatch.setattr(galera_member, "fetch_states", fake_fetch)
    monkeypatch.setattr(galera_member, "LOST", str(tmp_path / "lost"))
    monkeypatch.setattr(galera_member.time, "monotonic", lambda: now[0])
    monkeypatch.setattr(monitor, "state", lambda: mine)
    monkeypatch.setattr(monitor, "_connection", server)
    monitor._recover()  # pyright: ignore[reportPrivateUsage]
    now[0] += galera_member.RECOVERY_DELAY_S
    monitor._recover()  # pyright: ignore[reportPrivateUsage]
    assert server.statements[-1] == sql


@pytest.mark.parametrize(
    ("c1", "bootstraps", "misses"),
    [(State("c1", "down", UUID, 17), True, True), (State("c1", "down", UUID, 18), False, True), (None, False, False)],
)
def test_majority_decides_at_once_when_only_a_stopped_member_is_missing(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, c1: State | None, bootstraps: bool, misses: bool
) -> None:
    mine = State("c2", "running", UUID, 17, "non-Primary", "Initialized", view=VIEW, view_size=3, size=2)

    def fake_fetch(members: object, name: str, mine: State) -> dict[str, State | None]:
        return {"c1": c1, "c2": mine, "c3": replace(mine, name="c3")}

    server = FakeConnection()
    monitor = galera_member.Monitor("c2", {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"})
    monkeypatch.setattr(galera_member, "fetch_states", fake_fetch)
    for name in ("LOST", "MISSES", "LEAVING"):
        monkeypatch.setattr(galera_member, name, str(tmp_path / name))
    monkeypatch.setattr(monitor, "state", lambda: mine)
    monkeypatch.setattr(monitor, "_connection", server)
    monitor._recover()  # pyright: ignore[reportPrivateUsage]
    assert server.statements == ["SET GLOBAL wsrep_provider_pc_bootstrap = ON"] * bootstraps
    assert (tmp_path / "MISSES").exists() is misses
    mine = replace(mine, status="Primary", state="Synced", ready=True)
    monitor._recover()  # pyright: ignore[reportPrivateUsage]
    assert not (tmp_path / "MISSES").exists()


@pytest.mark.parametrize(
    ("left", "text", "seqno"),
    [
        (True, f"uuid: {UUID}\nseqno: 17\n", 17),
        (True, f"uuid: {UUID}\nseqno: -1\n", None),
        (True, "", None),
        # Without the marker, the member may start and bootstrap at any moment.
        (False, f"uuid: {UUID}\nseqno: 17\n", None),
    ],
)
def test_cleanly_stopped_member_reports_its_position(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, left: bool, text: str, seqno: int | None
) -> None:
    for name in ("POSITION", "LEAVING"):
        monkeypatch.setattr(galera_member, name, str(tmp_path / name))
    monkeypatch.setattr(galera_data, "GRASTATE", str(tmp_path / "GRASTATE"))
    (tmp_path / "GRASTATE").write_text(text)
    if left:
        (tmp_path / "LEAVING").touch()
    state = galera_member.Monitor("c1", {"c1": "10.0.0.1"}).state()
    assert (state.phase, state.seqno) == ("down", seqno)


@pytest.mark.parametrize(("name", "times"), [("c1", 2), ("c3", 15)])
def test_flapping_member_does_not_fail_back_every_time(monkeypatch: pytest.MonkeyPatch, name: str, times: int) -> None:
    """Down for 20 s and up for 20 s, for ten minutes. The least preferred member takes no clients from others, so it
    is available as a backup after every return."""
    members = {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"}

    def fake_fetch(peers: dict[str, str], name: str, mine: State) -> dict[str, State]:
        return {each: State(each, "running", serves=True) for each in peers}

    now = 1000.0
    monitor = galera_member.Monitor(name, members)
    monkeypatch.setattr(galera_member, "fetch_states", fake_fetch)
    monkeypatch.setattr(galera_member, "is_booting", lambda: False)
    monkeypatch.setattr(galera_member.time, "monotonic", lambda: now)
    monkeypatch.setattr(monitor, "synced", lambda: (back, ""))
    served: list[bool] = []
    for second in range(1200):
        now, back = 1000.0 + second, second >= 600 or second % 40 >= 20
        monitor._delay_failback()  # pyright: ignore[reportPrivateUsage]
        served.append(monitor.serving()[0])
    returns = [second for second, (was, serves) in enumerate(pairwise(served)) if serves and not was]
    assert len([second for second in returns if second < 600]) == times
    assert served[-1], "it serves once the link is stable"


@pytest.mark.parametrize(("another", "ejected_s", "waits_s"), [(True, 100, 100), (True, 999, 600), (False, 100, 0)])
def test_failback_waits_until_the_ejection_has_ended(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, another: bool, ejected_s: int, waits_s: int
) -> None:
    """Otherwise the host is the writer during the two minutes in which its broker and workers start."""

    def fake_fetch(peers: dict[str, str], name: str, mine: State) -> dict[str, State]:
        return {each: State(each, "running", serves=another) for each in peers}

    (ejected := tmp_path / "ejected").touch()
    second = 0
    monitor = galera_member.Monitor("c1", {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"})
    monkeypatch.setattr(galera_member, "EJECTED", str(ejected))
    monkeypatch.setattr(galera_member, "fetch_states", fake_fetch)
    monkeypatch.setattr(galera_member, "is_booting", lambda: False)
    monkeypatch.setattr(galera_member.time, "monotonic", lambda: 1000.0 + second)
    monkeypatch.setattr(monitor, "synced", lambda: (True, ""))
    for second in range(1000):
        if second == ejected_s:
            ejected.unlink()
        monitor._delay_failback()  # pyright: ignore[reportPrivateUsage]
        if monitor.serving()[0]:
            break
    assert second == waits_s


def test_crash_recovery_has_no_timeout(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "grastate.dat").write_text(f"uuid:    {UUID}\nseqno:   -1\n")
    monkeypatch.setattr(galera_data, "GRASTATE", str(tmp_path / "grastate.dat"))

    def run(argv: list[str], **options: object) -> CompletedProcess[str]:
        assert not options.get("timeout")
        return CompletedProcess(argv, 0, "", f"[Note] WSREP: Recovered position: {UUID}:18\n")

    monkeypatch.setattr(galera_data.subprocess, "run", run)
    assert galera_data.recover() == (UUID, 18)


def test_monitor_failure_ends_the_agent(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise the HTTP server would report `starting` forever."""

    def fails(monitor: object) -> None:
        raise BlockingIOError("no memory for a process")

    monkeypatch.setattr(galera_member, "configuration", lambda: ("c1", "127.0.0.1", {"c1": "127.0.0.1"}))
    monkeypatch.setattr(galera_member, "PORT", 0)
    monkeypatch.setattr(galera_member.Monitor, "_read_status", fails)
    ended = threading.Event()

    def serve() -> None:
        with pytest.raises(BlockingIOError):
            galera_member.serve()
        ended.set()

    threading.Thread(target=serve, daemon=True).start()
    assert ended.wait(10)


def test_rejoin_timeout_starts_when_a_primary_component_is_reachable(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """Counted from the partition, it would shut the member down the moment the network is back."""
    mine, others = State("c2", "running", UUID, 17, "non-Primary"), dict[str, State | None](c1=None, c3=None)
    server, now = FakeConnection(), [1000.0]
    monitor = galera_member.Monitor("c2", {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"})

    def fake_fetch(members: object, name: str, mine: State) -> dict[str, State | None]:
        return {**others, name: mine}

    monkeypatch.setattr(galera_member, "fetch_states", fake_fetch)
    monkeypatch.setattr(galera_member, "LOST", str(tmp_path / "lost"))
    monkeypatch.setattr(galera_member.time, "monotonic", lambda: now[0])
    monkeypatch.setattr(monitor, "state", lambda: mine)
    monkeypatch.setattr(monitor, "_connection", server)

    def advance(seconds: int) -> None:
        for _ in range(seconds):
            now[0] += 1
            monitor._recover()  # pyright: ignore[reportPrivateUsage]

    advance(100)
    others["c1"] = State("c1", "running", UUID, 18, "Primary")
    advance(59)
    assert not server.statements
    advance(1)
    assert server.statements[-1] == "SHUTDOWN"


@pytest.mark.parametrize("had_left", [False, True])
def test_stopped_member_does_not_bootstrap_while_others_may_be_doing_so(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, had_left: bool
) -> None:
    for name in ("GRASTATE", "POSITION", "ENVIRONMENT", "LEAVING", "SST_PID_FILE"):
        monkeypatch.setattr(galera_member, name, str(tmp_path / name))
    if had_left:
        (tmp_path / "LEAVING").touch()
    fetched: list[State] = []

    def fake_fetch(members: object, name: str, mine: State) -> dict[str, State | None]:
        fetched.append(mine)
        return {"c1": mine, "c2": State("c2", "running", UUID, 17, "Primary" if len(fetched) > 1 else "non-Primary")}

    monkeypatch.setattr(galera_member, "BOOTSTRAP_DELAY_S", 1e9)
    monkeypatch.setattr(
        galera_member, "configuration", lambda: ("c1", "10.0.0.1", {"c1": "10.0.0.1", "c2": "10.0.0.2"})
    )
    monkeypatch.setattr(galera_member, "recover", lambda: (UUID, 17))
    monkeypatch.setattr(galera_member, "last_view", lambda: ("", 0))
    monkeypatch.setattr(galera_member, "fetch_states", fake_fetch)
    assert galera_member.start() == 0
    assert ("--wsrep-new-cluster" in (tmp_path / "ENVIRONMENT").read_text()) is not had_left


@pytest.mark.parametrize("lost", [False, True])
def test_bootstrap_without_a_lost_member_uses_a_new_cluster_uuid(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, lost: bool
) -> None:
    """Otherwise the lost member would rejoin by IST, and keep commits that no other member has."""
    members = {"c1": "10.0.0.1", "c2": "10.0.0.2"}
    for name in ("GRASTATE", "POSITION", "ENVIRONMENT", "LEAVING", "SST_PID_FILE"):
        monkeypatch.setattr(galera_member, name, str(tmp_path / name))
    for name in ("GRASTATE", "VIEW"):
        monkeypatch.setattr(galera_data, name, str(tmp_path / name))
    grastate = tmp_path / "GRASTATE"
    grastate.write_text(f"version: 2.1\nuuid:    {UUID}\nseqno:   17\nsafe_to_bootstrap: 0\n")
    monkeypatch.setattr(galera_member, "configuration", lambda: ("c1", "10.0.0.1", members))

    def fake_fetch(members: object, name: str, mine: State) -> dict[str, State | None]:
        return {"c1": mine} if lost else {"c1": mine, "c2": State("c2", "waiting", UUID, 16)}

    monkeypatch.setattr(galera_member, "fetch_states", fake_fetch)
    assert galera_member.start() == 0
    history, position = read_grastate(grastate.read_text())
    assert (history != UUID) is lost
    assert position == 17
    options = (tmp_path / "ENVIRONMENT").read_text()
    assert f"--wsrep-start-position={history}:17" in options
    assert "--wsrep-new-cluster" in options
