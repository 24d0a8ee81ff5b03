"""What controllers tell each other, and what one does about itself that loses packets, is starved or has no room."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
from test_outlier_rule import LIMIT, Shares, said

from fournines.cli.clouds import load
from fournines.services import catalogue
from fournines.services.galera.onhost import galera_member
from fournines.services.supervision.onhost import outlier as program
from fournines.services.supervision.onhost import outlier_canary
from fournines.services.supervision.onhost.outlier_rule import Told


def peers(free_port: int) -> dict[str, program.Peers]:
    """Three that can ask each other, on this machine."""
    addresses = {f"c{number}": f"127.0.0.{10 + number}" for number in (1, 2, 3)}
    return {
        name: program.Peers(
            {
                "address": address,
                "port": free_port,
                "peers": {other: at for other, at in addresses.items() if other != name},
                "window": 25,
                "least": 10,
            }
        )
        for name, address in addresses.items()
    }


@pytest.fixture
def free_port() -> int:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as free:
        free.bind(("127.0.0.1", 0))
        return free.getsockname()[1]


def rounds(every: Mapping[str, program.Peers], number: int) -> None:
    for _ in range(number):
        for each in every.values():
            each.ask()
        # Questions, then their answers.
        for _ in range(2):
            for each in every.values():
                each.listen(time.monotonic() + 0.005)


def test_peers_answer_each_other_and_say_what_they_lose(free_port: int) -> None:
    every = peers(free_port)
    rounds(every, 20)
    assert every["c1"].shares() == {"c2": 0.0, "c3": 0.0}
    every["c1"].starts = every["c2"].starts = every["c2"].full = every["c2"].busy = False
    every["c3"].out = True
    rounds(every, 1)
    assert every["c1"].told() == {
        "c2": Told({"c1": 0.0, "c3": 0.0}, out=False, full=False, busy=False),
        "c3": Told({"c1": 0.0, "c2": 0.0}, out=True, full=True, busy=True),
    }


def test_an_older_program_does_not_say_whether_it_has_room_and_time(free_port: int) -> None:
    every = peers(free_port)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as older:
        older.bind(("127.0.0.12", 0))
        older.sendto(b'{"answer": 0, "shares": {}, "out": false}', ("127.0.0.11", free_port))
    every["c1"].listen(time.monotonic() + 0.1)
    assert every["c1"].told() == {"c2": Told({}, out=False, full=True, busy=True)}


def test_who_is_silent_is_not_known_and_begins_anew(free_port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(program, "FRESH", 0.2)
    every = peers(free_port)
    rounds(every, 20)
    silent = every.pop("c3")
    asks = every["c1"]

    def shares(known: set[str]) -> Shares:
        """When these are known. On busy cores this process stands still at times: a silence too, and all begin anew."""
        end = time.monotonic() + 20
        while time.monotonic() < end:
            said = asks.shares()
            if {peer for peer, share in said.items() if share is not None} == known == asks.told().keys():
                return said
            rounds(every, 1)
        raise AssertionError(f"not known: {known}")

    assert shares({"c2"}) == {"c2": 0.0, "c3": None}
    silent.listen(time.monotonic() + 0.1)
    every["c3"] = silent
    assert shares({"c2", "c3"}) == {"c2": 0.0, "c3": 0.0}, "what was asked meanwhile was not lost"


def test_a_host_that_reads_slowly_takes_that_for_no_loss(free_port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its own socket ran over, and a controller that booted on full cores took itself out of service."""
    every = peers(free_port)
    slow = every.pop("c1")
    now, loads = [time.monotonic()], json.loads

    def reads(data: bytes) -> Any:
        now[0] += 0.02
        return loads(data)

    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    monkeypatch.setattr(json, "loads", reads)
    monkeypatch.setattr(program, "FRESH", 1e9)
    for turn in range(400):
        # Now and then it stands still for longer than its socket holds.
        for _ in range(300 if turn % 100 == 50 else 1):
            for each in every.values():
                each.ask()
                each.listen(0)
        slow.ask()
        for each in every.values():
            each.listen(0)
        slow.listen(now[0] + 0.05)
        assert not any(slow.shares().values()), turn
    assert slow.shares() == {"c2": 0.0, "c3": 0.0}


def test_what_is_no_message_of_a_peer_is_passed_over(free_port: int) -> None:
    every = peers(free_port)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:
        stranger.bind(("127.0.0.99", 0))
        stranger.sendto(b'{"answer": 0, "shares": {}, "out": true}', ("127.0.0.11", free_port))
    for text in (b"", b"\xff", b"[]", b"1", b"{}", b'{"ask": null}', b'{"answer": 0, "shares": [], "out": 0}'):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer:
            peer.bind(("127.0.0.12", 0))
            peer.sendto(text, ("127.0.0.11", free_port))
    every["c1"].listen(time.monotonic() + 0.1)
    assert every["c1"].told() == {}
    rounds(every, 12)
    assert every["c1"].shares() == {"c2": 0.0, "c3": 0.0}


class Scripted(program.Peers):
    """Peers that count and say what the test wants."""

    def __init__(self, shares: Shares, told: Mapping[str, Told], out: bool = False) -> None:
        self.out, self.starts, self.full, self._said, self._heard_of = out, False, True, shares, told

    def shares(self) -> dict[str, float | None]:
        return dict(self._said)

    def told(self) -> dict[str, Told]:
        return dict(self._heard_of)


@pytest.fixture
def ran(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> list[tuple[str, ...]]:
    """Commands that were run; all end well."""
    commands: list[tuple[str, ...]] = []

    def run(*argv: str) -> str:
        commands.append(argv)
        return ""

    monkeypatch.setattr(program, "_run", run)
    monkeypatch.setattr(program, "OUT", tmp_path / "out")
    monkeypatch.setattr(program, "FACTS", tmp_path / "facts.json")
    monkeypatch.setattr(program, "_free", dict.fromkeys(CONFIG["disks"], 1000).__getitem__)
    return commands


CONFIG: dict[str, Any] = {
    "limit": LIMIT,
    "calm": 0.0,
    "servers": ["10.0.0.1:5000"],
    "first": ["mariadb.service"],
    "units": ["mariadb.service", "keystone.service"],
    "health": "http://127.0.0.1:1/",
    "disks": ["/var/lib/mysql", "/var/lib/rabbitmq"],
    "room": 400,
}
SICK = {"c2": 0.3, "c3": 0.3}
WELL: dict[str, float | None] = {"c2": 0.0, "c3": 0.0}
PEERS = {"c2": said({"c1": 0.3, "c3": 0.0}), "c3": said({"c1": 0.3, "c2": 0.0})}


STOP_ALL = ("systemctl", "stop", "--no-block", "mariadb.service", "keystone.service")


def test_leaving_tells_pacemaker_first_then_the_database_then_closes(ran: list[tuple[str, ...]]) -> None:
    host, peers = program.Outlier(CONFIG), Scripted(SICK, PEERS)
    host.look(peers)
    ran.clear()
    host.look(peers)
    assert [command[0] for command in ran] == ["attrd_updater", "systemctl", program.sys.executable]
    assert ran[0][1:] == ("--name", "unfit", "--update", "loss")
    assert ran[1][1:] == ("stop", "--no-block", "mariadb.service")
    assert ran[2][-2:] == ("close", "10.0.0.1:5000")
    assert peers.out
    assert program.OUT.exists()
    assert json.loads(program.FACTS.read_text()) == {"out": True, "unfit": "loss", "lost": SICK, "full": ""}


def test_it_stays_where_the_others_have_lost_some_too_by_the_next_look(ran: list[tuple[str, ...]]) -> None:
    host = program.Outlier(CONFIG)
    for told in (PEERS, {**PEERS, "c2": said({"c1": 0.3, "c3": 0.2})}, PEERS):
        host.look(peers := Scripted(SICK, told))
        assert not peers.out
    assert not program.OUT.exists()


def test_it_asks_faster_while_it_loses_some_and_serves() -> None:
    peers = Scripted({"c2": 0.04, "c3": 0.0}, PEERS)
    assert peers.haste() > 1
    peers.out = True
    assert peers.haste() == 1, "how long all has been well is measured at the usual pace"


def test_it_leaves_once_and_all_else_ends_later(ran: list[tuple[str, ...]], now: list[float]) -> None:
    host, peers = program.Outlier(CONFIG), Scripted(SICK, PEERS)
    host.look(peers)
    ran.clear()
    for _ in range(5):
        host.look(peers)
    assert len(ran) == 3
    for _ in range(5):
        now[0] += program.LATER
        host.look(peers)
    assert ran[3:] == [STOP_ALL]


@pytest.mark.parametrize("age", [1, 3600])
def test_all_else_ends_though_the_program_was_started_anew_in_between(ran: list[tuple[str, ...]], age: int) -> None:
    """Not where it left long ago: it may be on its way back."""
    program.OUT.touch()
    os.utime(program.OUT, (0, time.time() - age))
    program.Outlier(CONFIG).look(Scripted(SICK, PEERS, out=True))
    assert (STOP_ALL in ran) == (age == 1)


class Starting:
    def __init__(self, argv: list[str]) -> None:
        self.argv, self.ended, self.killed = argv, False, False

    def poll(self) -> int | None:
        return 0 if self.ended else None

    def kill(self) -> None:
        self.killed = True

    def wait(self) -> int:
        return 0


@pytest.fixture
def starting(monkeypatch: pytest.MonkeyPatch) -> list[Starting]:
    begun: list[Starting] = []

    def popen(argv: list[str]) -> Starting:
        begun.append(Starting(argv))
        return begun[-1]

    monkeypatch.setattr(subprocess, "Popen", popen)
    return begun


def test_it_is_out_until_all_has_started_again(ran: list[tuple[str, ...]], starting: list[Starting]) -> None:
    program.OUT.touch()
    host, peers = program.Outlier(CONFIG), Scripted(WELL, PEERS, out=True)
    host.look(peers)
    assert not starting, "calm has only begun"
    host.look(peers)
    assert starting[0].argv[-2:] == CONFIG["units"]
    assert starting[0].argv[2].endswith("drain.py open 10.0.0.1:5000"), "its servers were closed, and never ended"
    host.look(peers)
    assert peers.out
    assert program.OUT.exists()
    starting[0].ended = True
    host.look(peers)
    assert not peers.out
    assert not program.OUT.exists()
    assert len(starting) == 1
    assert ran[-1] == ("attrd_updater", "--name", "unfit", "--delete")


def test_who_is_back_at_once_ends_nothing_later(
    ran: list[tuple[str, ...]], starting: list[Starting], now: list[float]
) -> None:
    host, peers = program.Outlier(CONFIG), Scripted(SICK, PEERS)
    host.look(peers)
    host.look(peers)
    peers._said = WELL  # pyright: ignore[reportPrivateUsage]
    host.look(peers)
    host.look(peers)
    assert starting
    now[0] += program.LATER
    host.look(peers)
    assert STOP_ALL not in ran


def test_losses_while_it_returns_have_it_leave_again(ran: list[tuple[str, ...]], starting: list[Starting]) -> None:
    program.OUT.touch()
    host, peers = program.Outlier(CONFIG), Scripted(WELL, PEERS, out=True)
    host.look(peers)
    host.look(peers)
    peers._said = SICK  # pyright: ignore[reportPrivateUsage]
    host.look(peers)
    host.look(peers)
    assert starting[0].killed
    assert peers.out
    assert ran[-2][:2] == ("systemctl", "stop")


def test_who_returns_goes_on_with_it_while_it_hears_nobody_or_loses_little(
    ran: list[tuple[str, ...]], starting: list[Starting]
) -> None:
    """On slow cores it hears nobody for a second, and began anew each time: 449 s instead of 173."""
    host, peers = program.Outlier(CONFIG), Scripted(WELL, PEERS, out=True)
    host.look(peers)
    host.look(peers)
    little: Shares = {"c2": 0.1, "c3": 0.1}
    for shares in ({"c2": None, "c3": None}, little):
        peers._said = shares  # pyright: ignore[reportPrivateUsage]
        host.look(peers)
    assert not starting[0].killed
    starting[0].ended = True
    host.look(peers)
    assert not peers.out


def test_losses_that_come_and_go_have_it_leave_ever_more_rarely(
    ran: list[tuple[str, ...]], starting: list[Starting], now: list[float]
) -> None:
    """A minute of them, a minute without, for two hours: each return was another failover."""
    host, peers = program.Outlier({**CONFIG, "calm": 10.0}), Scripted(WELL, PEERS)
    returns: list[int] = []
    for second in range(0, 9000, 10):
        sick = second < 7200 and second % 120 < 60
        peers._said, peers._heard_of = (SICK, PEERS) if sick else (WELL, HAVE_ROOM)  # pyright: ignore[reportPrivateUsage]
        if starting and not starting[-1].ended and not starting[-1].killed:
            starting[-1].ended = True
            returns.append(second)
        host.look(peers)
        now[0] += 10
    assert 3 <= len([second for second in returns if second < 7200]) < 15
    assert not peers.out, "in the end it is back"


def test_it_returns_with_its_losses_when_too_few_others_serve(
    ran: list[tuple[str, ...]], starting: list[Starting], now: list[float]
) -> None:
    lost: Shares = {"c2": 0.3, "c3": None}
    host, peers = program.Outlier(CONFIG), Scripted(lost, {"c2": PEERS["c2"]}, out=True)
    host.look(peers)
    assert not starting, "one that is silent for a moment has not failed"
    now[0] += program.LACK
    host.look(peers)
    assert len(starting) == 1
    starting[0].ended = True
    host.look(peers)
    assert not peers.out
    host.look(peers)
    assert ran[-1] == ("attrd_updater", "--name", "unfit", "--delete"), "it stays"


@pytest.fixture
def now(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """What the clock says."""
    now = [1000.0]
    monkeypatch.setattr(program.time, "monotonic", lambda: now[0])
    return now


def test_the_vip_leaves_who_hears_nobody_on_its_network(ran: list[tuple[str, ...]], now: list[float]) -> None:
    """Corosync went on by another network, and the VIP stayed behind a dead cable."""
    host, peers = program.Outlier(CONFIG), Scripted(WELL, PEERS)
    host.look(peers)
    ran.clear()
    peers._said, peers._heard_of = {"c2": None, "c3": None}, {}  # pyright: ignore[reportPrivateUsage]
    now[0] += program.HEARS - 1
    host.look(peers)
    assert ran == []
    now[0] += 1
    host.look(peers)
    assert ran == [("attrd_updater", "--name", "unfit", "--update", "alone")]
    assert not peers.out, "nothing ends: what it has is of use to itself"
    peers._heard_of = {"c2": PEERS["c2"]}  # pyright: ignore[reportPrivateUsage]
    host.look(peers)
    now[0] += program.SETTLES - 1
    host.look(peers)
    assert ran[1:] == [], "Pacemaker would decide before that one, which boots, has joined it, and fence it"
    now[0] += 1
    host.look(peers)
    assert ran[1:] == [("attrd_updater", "--name", "unfit", "--delete")]


@pytest.fixture
def free(ran: list[tuple[str, ...]], monkeypatch: pytest.MonkeyPatch) -> dict[str, float]:
    """Folder -> room on its disk."""
    free = dict.fromkeys(CONFIG["disks"], 1000.0)
    monkeypatch.setattr(program, "_free", free.__getitem__)
    return free


HAVE_ROOM = {"c2": said(WELL), "c3": said(WELL)}


def test_a_host_whose_disk_is_full_leaves_until_there_is_room(
    ran: list[tuple[str, ...]], starting: list[Starting], now: list[float], free: dict[str, float]
) -> None:
    host, peers = program.Outlier(CONFIG), Scripted(WELL, HAVE_ROOM)
    host.look(peers)
    assert not peers.full
    free["/var/lib/rabbitmq"] = 399
    host.look(peers)
    assert peers.full
    assert not peers.out, "others that have the same disk did not yet say so"
    now[0] += program.FULL
    host.look(peers)
    assert peers.out
    assert ran[1] == ("attrd_updater", "--name", "unfit", "--update", "disk")
    assert ran[-2][:2] == ("systemctl", "stop")
    facts = json.loads(program.FACTS.read_text())
    assert (facts["out"], facts["unfit"], facts["full"]) == (True, "disk", "/var/lib/rabbitmq")
    # Its program may be started anew meanwhile, and what ended may have freed a little.
    host, free["/var/lib/rabbitmq"] = program.Outlier(CONFIG), 399
    host.look(peers)
    free["/var/lib/rabbitmq"] = 500
    for _ in range(3):
        host.look(peers)
    assert not starting
    free["/var/lib/rabbitmq"] = 600
    host.look(peers)
    host.look(peers)
    assert len(starting) == 1
    starting[0].ended = True
    host.look(peers)
    assert not peers.out


@pytest.mark.parametrize(
    ("shares", "told"),
    [
        pytest.param(WELL, {**HAVE_ROOM, "c3": said(WELL, full=True)}, id="another one is full"),
        pytest.param({"c2": 0.0, "c3": 0.1}, HAVE_ROOM, id="another one loses packets, and may leave"),
    ],
)
@pytest.mark.usefixtures("ran")
def test_a_host_whose_disk_is_full_stays_where_others_do_no_better(
    shares: Shares, told: Mapping[str, Told], now: list[float], free: dict[str, float]
) -> None:
    free["/var/lib/mysql"] = 0
    host, peers = program.Outlier(CONFIG), Scripted(shares, told)
    for _ in range(3):
        host.look(peers)
        now[0] += program.FULL
    assert not peers.out
    assert json.loads(program.FACTS.read_text())["full"] == "/var/lib/mysql"


def looks(host: program.Outlier, peers: Scripted, now: list[float], slowdown: float, seconds: float) -> None:
    for _ in range(round(seconds)):
        now[0] += 1
        host.look(peers, slowdown)


def test_a_starved_host_refuses_clients_until_it_has_processors_again(
    ran: list[tuple[str, ...]], now: list[float]
) -> None:
    host, peers = program.Outlier({**CONFIG, "calm": 10.0}), Scripted(WELL, HAVE_ROOM)
    looks(host, peers, now, 1, 1)
    assert not peers.busy
    ran.clear()
    looks(host, peers, now, program.STARVED - 1, 60)
    assert (ran, peers.busy) == ([], True), "they leave it enough"
    looks(host, peers, now, 100, 1)
    assert ran == [(program.GATE, "close"), ("attrd_updater", "--name", "unfit", "--update", "cpu")]
    assert not peers.out, "its database and its broker go on"
    assert program.check() == 1
    looks(host, peers, now, program.BUSY, 30)
    looks(host, peers, now, 1, 10)
    assert ran[2:] == []
    assert peers.busy, "nobody else may count on it yet"
    looks(host, peers, now, 1, 1)
    assert ran[2:] == [(program.GATE, "open"), ("attrd_updater", "--name", "unfit", "--delete")]
    assert program.check() == 0


@pytest.mark.parametrize(
    ("shares", "told", "starts"),
    [
        pytest.param(WELL, {**HAVE_ROOM, "c3": said(WELL, busy=True)}, False, id="another one is busy"),
        pytest.param({"c2": 0.0, "c3": 0.1}, HAVE_ROOM, False, id="another one loses packets, and may leave"),
        pytest.param(WELL, HAVE_ROOM, True, id="it boots"),
    ],
)
def test_a_starved_host_serves_on(
    shares: Shares,
    told: Mapping[str, Told],
    starts: bool,
    ran: list[tuple[str, ...]],
    now: list[float],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(program, "host_starts", lambda: starts)
    host, peers = program.Outlier(CONFIG), Scripted(shares, told)
    peers.starts = starts
    looks(host, peers, now, 100, 60)
    assert ran == [("attrd_updater", "--name", "unfit", "--delete")]


def test_a_starved_host_serves_again_when_too_few_others_do(ran: list[tuple[str, ...]], now: list[float]) -> None:
    host = program.Outlier(CONFIG)
    looks(host, Scripted(WELL, HAVE_ROOM), now, 100, 1)
    looks(host, Scripted({"c2": 0.0, "c3": None}, {"c2": said(WELL)}), now, 100, 60)
    assert [command[1] for command in ran if command[0] == program.GATE] == ["close", "open"]


def test_a_host_that_is_busy_with_its_own_work_has_no_strangers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, now: list[float]
) -> None:
    """Judged by its slowness alone, one of a busy lab's controllers refused clients seven times in half an hour."""
    monkeypatch.setattr(outlier_canary, "CGROUPS", tmp_path)
    strangers = outlier_canary.Strangers(["keystone.service", "ceph-osd@*.service", "stopped.service"])
    groups = ("", "system.slice/keystone.service", "system.slice/system-osd.slice/ceph-osd@3.service")

    def prevail(*used: int) -> bool:
        for group, usec in zip(groups, used, strict=True):
            (tmp_path / group).mkdir(parents=True, exist_ok=True)
            (tmp_path / group / "cpu.stat").write_text(f"usage_usec {usec}\nuser_usec 0\n")
        now[0] += outlier_canary.EVERY
        return strangers.prevail()

    assert not prevail(9000, 500, 0), "what was before it looked"
    assert not prevail(9100, 530, 30)
    assert prevail(9200, 550, 50)
    assert not prevail(9300, 60, 50), "Keystone was started again"
    assert not prevail(9300, 60, 50), "nobody computes"


_TRIES = """
import os, select, signal, time
from fournines.services.onhost import outlier_canary
fork, children = os.fork, []
os.fork = lambda: children.append(fork()) or children[0]
canary = outlier_canary.Canary()
os.kill(children[0], signal.SIGSTOP)
canary.slowdown(tries=True)
time.sleep(outlier_canary.EVERY)
print(canary.slowdown(tries=True))
os.kill(children[0], signal.SIGCONT)
select.select([canary._answer], [], [])
os.kill(children[0], signal.SIGSTOP)
canary.slowdown(tries=True)
time.sleep(0.5)
print(canary.slowdown(tries=True), canary.slowdown(tries=False))
os.kill(children[0], signal.SIGCONT)
"""


def test_the_canary_tells_of_the_second_late_try_before_its_end_and_ends_with_its_parent() -> None:
    """Its process has the same output, whose end is awaited."""
    said = subprocess.run([sys.executable, "-c", _TRIES], capture_output=True, text=True, timeout=60, check=True)
    once, twice, untried = map(float, said.stdout.split())
    assert once == untried == 1
    assert twice >= 50


def test_where_there_is_no_such_folder_nothing_is_full(tmp_path: Path) -> None:
    assert program._free(str(tmp_path)) > 0  # pyright: ignore[reportPrivateUsage]
    assert program._free(str(tmp_path / "none")) == float("inf")  # pyright: ignore[reportPrivateUsage]


def test_it_looks_where_the_database_says_that_it_misses_a_member() -> None:
    assert str(program.MISSES) == galera_member.MISSES


def test_status_says_who_has_little_room() -> None:
    cloud = load("lab")
    facts = {"out": True, "unfit": "disk", "lost": WELL, "full": "/var/lib/mysql"}
    told = {"c1": facts, "c2": {**facts, "out": False, "unfit": ""}, "c3": {**facts, "full": ""}}
    assert [remark.text for remark in catalogue()["outlier"].remarks(cloud, {"outlier": told})] == [
        "c1 has little room left under /var/lib/mysql, and has taken itself out of service until there is more",
        "c2 has little room left under /var/lib/mysql, and may soon stop the cloud",
        "c3 has room on its disk again, and returns to service",
    ]
    alone = {**facts, "out": False, "unfit": "alone", "full": ""}
    (remark,) = catalogue()["outlier"].remarks(cloud, {"outlier": {"c1": alone}})
    assert remark.text.startswith("c1 hears no other controller on the management network")
    (remark,) = catalogue()["outlier"].remarks(cloud, {"outlier": {"c1": {**alone, "unfit": "cpu"}}})
    assert remark.text.startswith("c1 is starved of processors")


def test_a_host_that_starts_says_that_it_does_not_serve(
    free_port: int, ran: list[tuple[str, ...]], monkeypatch: pytest.MonkeyPatch
) -> None:
    every, boots = peers(free_port), [True]
    monkeypatch.setattr(program, "host_starts", lambda: boots[0])
    for wanted in (True, False):
        boots[0] = wanted
        program.Outlier(CONFIG).look(every["c1"])
        rounds(every, 1)
        assert every["c2"].told()["c1"].out is wanted


def test_who_returns_waits_until_it_is_calm(ran: list[tuple[str, ...]], starting: list[Starting]) -> None:
    host, peers = program.Outlier({**CONFIG, "calm": 3600.0}), Scripted(WELL, PEERS, out=True)
    for _ in range(3):
        host.look(peers)
    assert not starting
    assert peers.out


@pytest.mark.usefixtures("ran")
def test_pacemaker_is_told_again_when_it_could_not_be_and_the_journal_once(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    answers = iter(["attrd_updater: refused", "attrd_updater: refused", ""])
    told: list[tuple[str, ...]] = []

    def run(*argv: str) -> str:
        if argv[0] != "attrd_updater":
            return ""
        told.append(argv)
        return next(answers)

    monkeypatch.setattr(program, "_run", run)
    host, peers = program.Outlier(CONFIG), Scripted(SICK, PEERS)
    for _ in range(4):
        host.look(peers)
    assert len(told) == 3
    said = [line for line in capsys.readouterr().out.splitlines() if not line.startswith("out of service")]
    assert said == ["attrd_updater: refused", "unfit: loss"]


def test_a_command_that_fails_says_why() -> None:
    assert program._run("true") == ""  # pyright: ignore[reportPrivateUsage]
    failed = program._run("sh", "-c", "echo no such rule >&2; exit 3")  # pyright: ignore[reportPrivateUsage]
    assert failed.endswith(": no such rule")


def test_every_service_of_controllers_leaves_but_those_that_others_need_to_see_it_go() -> None:
    stays = {name for name, service in catalogue().items() if service.roles == ("control",) and service.leaves == ()}
    assert stays == {"corosync", "haproxy", "haproxy-local", "memcached", "outlier", "pacemaker", "watchdog"}
