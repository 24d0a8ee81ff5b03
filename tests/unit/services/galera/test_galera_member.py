"""What a Galera member's keeper reads: the files of its data, and who is connected to it."""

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
from fournines.model.timers import HEALTH_FRESH
from fournines.services.galera.onhost import galera_data, galera_farewell, galera_member, galera_peers
from fournines.services.galera.onhost.galera_data import read_grastate, read_view
from fournines.services.galera.onhost.galera_farewell import EVERYBODY, HASTE, IDLE, LET_GO, NOTICE, Farewell, clients
from fournines.services.galera.onhost.galera_member import FRESH, TRANSFER_PORTS, transfer_port
from fournines.services.galera.onhost.galera_peers import ask_all
from fournines.services.galera.onhost.galera_rule import NO_HISTORY, State
from fournines.services.galera.service import Galera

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


def test_the_last_primary_component():
    """As Galera 26.4.23 writes it."""
    text = (
        f"my_uuid: f5793e40-e673-11f1-88ac-b37c4253b73d\n#vwbeg\nview_id: {VIEW}\nbootstrap: 0\n"
        "member: f4 0\nmember: f5 0\n#vwend\n"
    )
    assert read_view(text) == (VIEW, 2)
    assert read_view("") == ("", 0)


def test_a_leaving_member_counts_its_clients_and_nobody_else():
    """Lines as the kernel writes them; the byte order of an address is the machine's."""
    mine = f"{int.from_bytes(bytes([10, 0, 0, 1]), sys.byteorder):08X}"
    line = "   1: {}:{:04X} 0B00000A:A3C1 {} 00000000:00000000 00:00000000 00000000   104        0 1\n"
    lines = [
        "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n",
        line.format(mine, 3306, "0A"),  # the listener
        line.format(mine, 3306, "01"),
        line.format(mine, 3306, "06"),  # gone
        line.format(mine, 4567, "01"),  # another member
    ]
    assert clients(lines, "10.0.0.1") == 1


class Server:
    """The connection to a member, and its cursor; two clients have connections there, the first of which ends."""

    def __init__(self) -> None:
        self.said: list[str] = []

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *error: object) -> None:
        pass

    def cursor(self) -> Server:
        return self

    def fetchall(self) -> list[tuple[int]]:
        return [(7,), (8,)]

    def execute(self, statement: str) -> None:
        self.said.append(statement)
        if statement == LET_GO.format(7):
            raise pymysql.OperationalError(1094, "Unknown thread id: 7")


@pytest.mark.parametrize(
    ("out", "clients_stay", "waited"),
    [(False, 0, 2), (False, 9, 9), (False, 99, 17), (True, 0, 0), (True, 3.5, 3.5), (True, 99, 5)],
)
def test_a_member_waits_for_its_clients_to_go_and_less_where_its_host_is_out(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, out: bool, clients_stay: float, waited: float
):
    slept: list[float] = []

    def counted(address: str) -> int:
        assert (tmp_path / "leaving").exists(), "else more may come"
        return int(sum(slept) < clients_stay)

    def asked(whom: dict[str, str], name: str, mine: State) -> dict[str, State | None]:
        return {"c2": None if out else State("c2", "running", status="Primary", ready=True)}

    if out:
        (tmp_path / "out").touch()
    monkeypatch.setenv("MAINPID", "7")
    monkeypatch.setattr(galera_farewell, "OUT", str(tmp_path / "out"))
    monkeypatch.setattr(galera_farewell, "LEAVING", str(tmp_path / "leaving"))
    monkeypatch.setattr(galera_farewell, "configuration", lambda: ("c1", "10.0.0.1", {"c2": "10.0.0.2"}))
    monkeypatch.setattr(galera_farewell, "clients_now", counted)
    monkeypatch.setattr(galera_farewell, "ask_all", asked)
    monkeypatch.setattr(galera_farewell, "time", SimpleNamespace(sleep=slept.append, monotonic=lambda: sum(slept)))
    assert galera_farewell.leave() == 0
    assert waited <= sum(slept) < waited + 0.2


def test_clients_go_to_the_member_that_all_take_instead(monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    """One that is preferred and back, or any where this one is to stop. Not before every proxy leads there, and not at
    all from who is preferred itself."""
    leaving, out = tmp_path / "leaving", tmp_path / "out"
    monkeypatch.setattr(galera_farewell, "LEAVING", str(leaving))
    monkeypatch.setattr(galera_farewell, "OUT", str(out))
    now, back = 100.0, False
    members = {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"}
    monkeypatch.setattr(galera_farewell.time, "monotonic", lambda: now)

    def counted(lines: object, address: str) -> int:
        return 2

    def asked(whom: dict[str, str], name: str, mine: State) -> dict[str, State]:
        return {each: State(each, "running", serves=back) for each in whom}

    monkeypatch.setattr(galera_farewell, "clients", counted)
    monkeypatch.setattr(galera_farewell, "ask_all", asked)
    farewells = {name: Farewell(name, members) for name in members}
    servers = {name: Server() for name in members}

    def pass_by(seconds: int) -> None:
        nonlocal now
        for _ in range(seconds):
            now += 1
            for name, farewell in farewells.items():
                farewell.hand_over(servers[name], State(name, "running"))

    pass_by(20)
    back = True
    pass_by(2)
    assert not any(server.said for server in servers.values())
    pass_by(1)
    assert not servers["c1"].said
    assert servers["c2"].said == servers["c3"].said == [IDLE, LET_GO.format(7), LET_GO.format(8)]
    leaving.touch()
    pass_by(2)
    assert not servers["c1"].said
    pass_by(1)
    assert servers["c1"].said == [IDLE, LET_GO.format(7), LET_GO.format(8)]
    leaving.unlink()
    pass_by(60)
    leaving.touch()
    pass_by(3)
    assert servers["c1"].said == 2 * [IDLE, LET_GO.format(7), LET_GO.format(8)], "as patient as the first time"
    back = False
    servers["c1"].said.clear()
    pass_by(5)
    assert not servers["c1"].said, "nobody else is known to serve"
    out.touch()
    pass_by(3)
    assert servers["c1"].said == [IDLE, LET_GO.format(7), LET_GO.format(8)], "its questions are lost, and it knows"


def test_in_haste_clients_are_let_go_at_each_look_and_at_last_all(monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    """Seven were left when a writer that lost packets shut down, and a request that then took one of them failed."""
    for name in ("LEAVING", "OUT"):
        (tmp_path / name).touch()
        monkeypatch.setattr(galera_farewell, name, str(tmp_path / name))

    def counted(address: str) -> int:
        return 2

    monkeypatch.setattr(galera_farewell, "clients_now", counted)
    monkeypatch.setattr(galera_farewell.time, "monotonic", lambda: 100 + look / 2)
    farewell, asked = Farewell("c1", {"c1": "10.0.0.1", "c2": "10.0.0.2"}), list[str]()
    for look in range(int(2 * (NOTICE + HASTE))):  # noqa: B007 - the clock's
        farewell.hand_over(server := Server(), State("c1", "running"))
        asked += server.said[:1] or [""]
    assert asked == 4 * [""] + 4 * [IDLE] + 2 * [EVERYBODY]


def test_a_member_without_clients_does_not_have_the_kernel_look_for_them(monkeypatch: pytest.MonkeyPatch):
    looked: list[str] = []

    def counted(address: str) -> int:
        looked.append(address)
        return 0

    monkeypatch.setattr(galera_farewell, "clients_now", counted)
    for alone in (True, False):
        Farewell("c2", {"c1": "10.0.0.1", "c2": "10.0.0.2"}).hand_over(Server(), State("c2", "running"), alone)
        assert bool(looked) != alone


def test_no_start_takes_its_state_where_an_earlier_one_did():
    """A start and its end take 3 s at least; the earlier one's donor knocks for half a minute."""
    for now in range(1_000_000, 1_000_400):
        earlier = {transfer_port(now - ago) for ago in range(3, 60)}
        assert transfer_port(now) not in earlier
    assert Port(TRANSFER_PORTS[0], last=TRANSFER_PORTS[-1]) in Galera.ports


def test_bounds_are_computed_from_what_it_goes_by():
    assert FRESH == HEALTH_FRESH


def test_who_is_lost_is_left_out_while_it_is_silent(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    mine, back = State("c1", "waiting"), State("c3", "waiting")
    members = {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"}
    said: dict[str, State | None] = {"10.0.0.2": None, "10.0.0.3": None}
    monkeypatch.setattr(galera_peers, "ask", said.get)
    monkeypatch.setattr(galera_peers, "LOST", str(tmp_path / "lost"))
    assert ask_all(members, "c1", mine) == {"c1": mine, "c2": None, "c3": None}
    (tmp_path / "lost").write_text("c3\n")
    assert ask_all(members, "c1", mine) == {"c1": mine, "c2": None}
    said["10.0.0.3"] = back
    assert ask_all(members, "c1", mine) == {"c1": mine, "c2": None, "c3": back}


@pytest.mark.parametrize(("lost", "told"), [(False, "SET GLOBAL wsrep_provider_pc_bootstrap = ON"), (True, "SHUTDOWN")])
def test_who_still_runs_founds_in_place_unless_one_is_lost_that_may_be_ahead(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, lost: bool, told: str
) -> None:
    """What is founded in place keeps its name; it is founded by the next start."""
    mine = State("c2", "running", UUID, 17, "non-Primary", "Initialized", view=VIEW, view_size=2, size=1)

    def ask(members: object, name: str, mine: State) -> dict[str, State | None]:
        others: dict[str, State | None] = {} if lost else {"c1": State("c1", "waiting", UUID, 16)}
        return {**others, "c2": mine, "c3": State("c3", "waiting", UUID, 9)}

    server, now = Server(), [1000.0]
    watch = galera_member.Watch("c2", {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"})
    monkeypatch.setattr(galera_member, "ask_all", ask)
    monkeypatch.setattr(galera_member, "LOST", str(tmp_path / "lost"))
    monkeypatch.setattr(galera_member.time, "monotonic", lambda: now[0])
    monkeypatch.setattr(watch, "state", lambda: mine)
    monkeypatch.setattr(watch, "_connection", server)
    watch._mend()  # pyright: ignore[reportPrivateUsage]
    now[0] += galera_member.PATIENCE
    watch._mend()  # pyright: ignore[reportPrivateUsage]
    assert server.said[-1] == told


@pytest.mark.parametrize(
    ("c1", "founds", "misses"),
    [(State("c1", "down", UUID, 17), True, True), (State("c1", "down", UUID, 18), False, True), (None, False, False)],
)
def test_two_do_not_leave_it_to_galera_to_wait_for_one_that_is_stopped(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, c1: State | None, founds: bool, misses: bool
) -> None:
    mine = State("c2", "running", UUID, 17, "non-Primary", "Initialized", view=VIEW, view_size=3, size=2)

    def ask(members: object, name: str, mine: State) -> dict[str, State | None]:
        return {"c1": c1, "c2": mine, "c3": replace(mine, name="c3")}

    server = Server()
    watch = galera_member.Watch("c2", {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"})
    monkeypatch.setattr(galera_member, "ask_all", ask)
    for name in ("LOST", "MISSES", "LEAVING"):
        monkeypatch.setattr(galera_member, name, str(tmp_path / name))
    monkeypatch.setattr(watch, "state", lambda: mine)
    monkeypatch.setattr(watch, "_connection", server)
    watch._mend()  # pyright: ignore[reportPrivateUsage]
    assert server.said == ["SET GLOBAL wsrep_provider_pc_bootstrap = ON"] * founds
    assert (tmp_path / "MISSES").exists() is misses
    mine = replace(mine, status="Primary", state="Synced", ready=True)
    watch._mend()  # pyright: ignore[reportPrivateUsage]
    assert not (tmp_path / "MISSES").exists()


@pytest.mark.parametrize(
    ("left", "text", "told"),
    [
        (True, f"uuid: {UUID}\nseqno: 17\n", 17),
        (True, f"uuid: {UUID}\nseqno: -1\n", None),
        (True, "", None),
        # It may start at any moment, and found.
        (False, f"uuid: {UUID}\nseqno: 17\n", None),
    ],
)
def test_who_has_left_in_good_order_tells_its_position(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, left: bool, text: str, told: int | None
) -> None:
    for name in ("POSITION", "LEAVING"):
        monkeypatch.setattr(galera_member, name, str(tmp_path / name))
    monkeypatch.setattr(galera_data, "GRASTATE", str(tmp_path / "GRASTATE"))
    (tmp_path / "GRASTATE").write_text(text)
    if left:
        (tmp_path / "LEAVING").touch()
    state = galera_member.Watch("c1", {"c1": "10.0.0.1"}).state()
    assert (state.phase, state.seqno) == ("down", told)


@pytest.mark.parametrize(("name", "times"), [("c1", 2), ("c3", 15)])
def test_a_link_that_comes_and_goes_does_not_bring_the_clients_back_each_time(
    monkeypatch: pytest.MonkeyPatch, name: str, times: int
) -> None:
    """Away for 20 s and back for 20 s, for ten minutes: each return of the preferred member was another failover. The
    last one has nobody's clients, and is there for them."""
    members = {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"}

    def asked(whom: dict[str, str], name: str, mine: State) -> dict[str, State]:
        return {each: State(each, "running", serves=True) for each in whom}

    now = 1000.0
    watch = galera_member.Watch(name, members)
    monkeypatch.setattr(galera_member, "ask_all", asked)
    monkeypatch.setattr(galera_member, "host_starts", lambda: False)
    monkeypatch.setattr(galera_member.time, "monotonic", lambda: now)
    monkeypatch.setattr(watch, "synced", lambda: (back, ""))
    served: list[bool] = []
    for second in range(1200):
        now, back = 1000.0 + second, second >= 600 or second % 40 >= 20
        watch._settle()  # pyright: ignore[reportPrivateUsage]
        served.append(watch.serving()[0])
    returns = [second for second, (was, serves) in enumerate(pairwise(served)) if serves and not was]
    assert len([second for second in returns if second < 600]) == times
    assert served[-1], "in the end it has them"


@pytest.mark.parametrize(("another", "out_s", "waits_s"), [(True, 100, 100), (True, 999, 600), (False, 100, 0)])
def test_a_host_that_returns_to_service_is_given_the_clients_when_all_of_it_is_back(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, another: bool, out_s: int, waits_s: int
) -> None:
    """It was the writer for the two minutes in which its broker and workers started."""

    def asked(whom: dict[str, str], name: str, mine: State) -> dict[str, State]:
        return {each: State(each, "running", serves=another) for each in whom}

    (out := tmp_path / "out").touch()
    second = 0
    watch = galera_member.Watch("c1", {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"})
    monkeypatch.setattr(galera_member, "OUT", str(out))
    monkeypatch.setattr(galera_member, "ask_all", asked)
    monkeypatch.setattr(galera_member, "host_starts", lambda: False)
    monkeypatch.setattr(galera_member.time, "monotonic", lambda: 1000.0 + second)
    monkeypatch.setattr(watch, "synced", lambda: (True, ""))
    for second in range(1000):
        if second == out_s:
            out.unlink()
        watch._settle()  # pyright: ignore[reportPrivateUsage]
        if watch.serving()[0]:
            break
    assert second == waits_s


def test_a_crashed_member_is_given_as_long_as_its_disk_takes(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "grastate.dat").write_text(f"uuid:    {UUID}\nseqno:   -1\n")
    monkeypatch.setattr(galera_data, "GRASTATE", str(tmp_path / "grastate.dat"))

    def run(argv: list[str], **options: object) -> CompletedProcess[str]:
        assert not options.get("timeout")
        return CompletedProcess(argv, 0, "", f"[Note] WSREP: Recovered position: {UUID}:18\n")

    monkeypatch.setattr(galera_data.subprocess, "run", run)
    assert galera_data.recover() == (UUID, 18)


def test_a_watch_that_fails_ends_the_program(monkeypatch: pytest.MonkeyPatch) -> None:
    """It went on answering, always the same: that its member starts."""

    def fails(watch: object) -> None:
        raise BlockingIOError("no memory for a process")

    monkeypatch.setattr(galera_member, "configuration", lambda: ("c1", "127.0.0.1", {"c1": "127.0.0.1"}))
    monkeypatch.setattr(galera_member, "PORT", 0)
    monkeypatch.setattr(galera_member.Watch, "_once", fails)
    ended = threading.Event()

    def serve() -> None:
        with pytest.raises(BlockingIOError):
            galera_member.serve()
        ended.set()

    threading.Thread(target=serve, daemon=True).start()
    assert ended.wait(10)


def test_a_member_is_given_a_minute_to_find_back_once_there_is_a_group(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """Not from when its network failed: it was shut down in the moment in which that was back."""
    mine, others = State("c2", "running", UUID, 17, "non-Primary"), dict[str, State | None](c1=None, c3=None)
    server, now = Server(), [1000.0]
    watch = galera_member.Watch("c2", {"c1": "10.0.0.1", "c2": "10.0.0.2", "c3": "10.0.0.3"})

    def ask(members: object, name: str, mine: State) -> dict[str, State | None]:
        return {**others, name: mine}

    monkeypatch.setattr(galera_member, "ask_all", ask)
    monkeypatch.setattr(galera_member, "LOST", str(tmp_path / "lost"))
    monkeypatch.setattr(galera_member.time, "monotonic", lambda: now[0])
    monkeypatch.setattr(watch, "state", lambda: mine)
    monkeypatch.setattr(watch, "_connection", server)

    def pass_by(seconds: int) -> None:
        for _ in range(seconds):
            now[0] += 1
            watch._mend()  # pyright: ignore[reportPrivateUsage]

    pass_by(100)
    others["c1"] = State("c1", "running", UUID, 18, "Primary")
    pass_by(59)
    assert not server.said
    pass_by(1)
    assert server.said[-1] == "SHUTDOWN"


@pytest.mark.parametrize("had_left", [False, True])
def test_who_had_left_does_not_found_while_others_may_do_so_without_it(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, had_left: bool
) -> None:
    for name in ("GRASTATE", "POSITION", "ENVIRONMENT", "LEAVING", "TRANSFER"):
        monkeypatch.setattr(galera_member, name, str(tmp_path / name))
    if had_left:
        (tmp_path / "LEAVING").touch()
    asked: list[State] = []

    def ask(members: object, name: str, mine: State) -> dict[str, State | None]:
        asked.append(mine)
        return {"c1": mine, "c2": State("c2", "running", UUID, 17, "Primary" if len(asked) > 1 else "non-Primary")}

    monkeypatch.setattr(galera_member, "RETURNS", 1e9)
    monkeypatch.setattr(
        galera_member, "configuration", lambda: ("c1", "10.0.0.1", {"c1": "10.0.0.1", "c2": "10.0.0.2"})
    )
    monkeypatch.setattr(galera_member, "recover", lambda: (UUID, 17))
    monkeypatch.setattr(galera_member, "last_view", lambda: ("", 0))
    monkeypatch.setattr(galera_member, "ask_all", ask)
    assert galera_member.start() == 0
    assert ("--wsrep-new-cluster" in (tmp_path / "ENVIRONMENT").read_text()) is not had_left


@pytest.mark.parametrize("lost", [False, True])
def test_who_founds_without_one_that_may_be_ahead_begins_a_history_of_another_name(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, lost: bool
) -> None:
    """Or that one, once it is back, would be handed what came after its own position, and keep what nobody else has."""
    members = {"c1": "10.0.0.1", "c2": "10.0.0.2"}
    for name in ("GRASTATE", "POSITION", "ENVIRONMENT", "LEAVING", "TRANSFER"):
        monkeypatch.setattr(galera_member, name, str(tmp_path / name))
    for name in ("GRASTATE", "VIEW"):
        monkeypatch.setattr(galera_data, name, str(tmp_path / name))
    grastate = tmp_path / "GRASTATE"
    grastate.write_text(f"version: 2.1\nuuid:    {UUID}\nseqno:   17\nsafe_to_bootstrap: 0\n")
    monkeypatch.setattr(galera_member, "configuration", lambda: ("c1", "10.0.0.1", members))

    def ask(members: object, name: str, mine: State) -> dict[str, State | None]:
        return {"c1": mine} if lost else {"c1": mine, "c2": State("c2", "waiting", UUID, 16)}

    monkeypatch.setattr(galera_member, "ask_all", ask)
    assert galera_member.start() == 0
    history, position = read_grastate(grastate.read_text())
    assert (history != UUID) is lost
    assert position == 17
    options = (tmp_path / "ENVIRONMENT").read_text()
    assert f"--wsrep-start-position={history}:17" in options
    assert "--wsrep-new-cluster" in options
