"""The outlier daemon's peer protocol, and its reaction to packet loss, CPU starvation and a full disk."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
from test_outlier_rule import LIMIT, Shares, report

from fournines.cli.clouds import load
from fournines.services import catalogue
from fournines.services.galera.onhost import galera_member
from fournines.services.supervision.onhost import outlier as program
from fournines.services.supervision.onhost import outlier_canary
from fournines.services.supervision.onhost.outlier_rule import PeerReport


def peers(free_port: int) -> dict[str, program.Peers]:
    """Three peers on loopback addresses."""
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
            each.ping()
        # Pings, then their replies.
        for _ in range(2):
            for each in every.values():
                each.listen(time.monotonic() + 0.005)


def test_peers_exchange_loss_rates_and_state(free_port: int) -> None:
    every = peers(free_port)
    rounds(every, 20)
    assert every["c1"].shares() == {"c2": 0.0, "c3": 0.0}
    every["c1"].booting = every["c2"].booting = every["c2"].full = every["c2"].busy = False
    every["c3"].out = True
    rounds(every, 1)
    assert every["c1"].reports() == {
        "c2": PeerReport({"c1": 0.0, "c3": 0.0}, out=False, full=False, busy=False),
        "c3": PeerReport({"c1": 0.0, "c2": 0.0}, out=True, full=True, busy=True),
    }


def test_a_peer_with_an_older_version_counts_as_full_and_busy(free_port: int) -> None:
    every = peers(free_port)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as older:
        older.bind(("127.0.0.12", 0))
        older.sendto(b'{"answer": 0, "shares": {}, "out": false}', ("127.0.0.11", free_port))
    every["c1"].listen(time.monotonic() + 0.1)
    assert every["c1"].reports() == {"c2": PeerReport({}, out=False, full=True, busy=True)}


def test_measurement_restarts_after_a_peer_was_unresponsive(free_port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(program, "FRESH_S", 0.2)
    every = peers(free_port)
    rounds(every, 20)
    silent = every.pop("c3")
    observer = every["c1"]

    def shares(known: set[str]) -> Shares:
        """Wait until exactly these peers are known. Under load this process pauses, which resets all measurements."""
        end = time.monotonic() + 20
        while time.monotonic() < end:
            rates = observer.shares()
            if {peer for peer, share in rates.items() if share is not None} == known == observer.reports().keys():
                return rates
            rounds(every, 1)
        raise AssertionError(f"not known: {known}")

    assert shares({"c2"}) == {"c2": 0.0, "c3": None}
    silent.listen(time.monotonic() + 0.1)
    every["c3"] = silent
    assert shares({"c2", "c3"}) == {"c2": 0.0, "c3": 0.0}, "pings during the outage are not loss"


def test_slow_reading_is_not_counted_as_loss(free_port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """A socket overflow must not make a controller eject itself while it boots under CPU load."""
    every = peers(free_port)
    slow = every.pop("c1")
    now, loads = [time.monotonic()], json.loads

    def reads(data: bytes) -> Any:
        now[0] += 0.02
        return loads(data)

    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    monkeypatch.setattr(json, "loads", reads)
    monkeypatch.setattr(program, "FRESH_S", 1e9)
    for turn in range(400):
        # Occasionally it pauses for longer than its socket can buffer.
        for _ in range(300 if turn % 100 == 50 else 1):
            for each in every.values():
                each.ping()
                each.listen(0)
        slow.ping()
        for each in every.values():
            each.listen(0)
        slow.listen(now[0] + 0.05)
        assert not any(slow.shares().values()), turn
    assert slow.shares() == {"c2": 0.0, "c3": 0.0}


def test_foreign_and_malformed_messages_are_ignored(free_port: int) -> None:
    every = peers(free_port)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:
        stranger.bind(("127.0.0.99", 0))
        stranger.sendto(b'{"answer": 0, "shares": {}, "out": true}', ("127.0.0.11", free_port))
    for text in (b"", b"\xff", b"[]", b"1", b"{}", b'{"ask": null}', b'{"answer": 0, "shares": [], "out": 0}'):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer:
            peer.bind(("127.0.0.12", 0))
            peer.sendto(text, ("127.0.0.11", free_port))
    every["c1"].listen(time.monotonic() + 0.1)
    assert every["c1"].reports() == {}
    rounds(every, 12)
    assert every["c1"].shares() == {"c2": 0.0, "c3": 0.0}


class Scripted(program.Peers):
    """Peers with fixed loss rates and reports."""

    def __init__(self, shares: Shares, reports: Mapping[str, PeerReport], out: bool = False) -> None:
        self.out, self.booting, self.full, self._shares, self._peer_reports = out, False, True, shares, reports

    def shares(self) -> dict[str, float | None]:
        return dict(self._shares)

    def reports(self) -> dict[str, PeerReport]:
        return dict(self._peer_reports)


@pytest.fixture
def ran(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> list[tuple[str, ...]]:
    """The commands that were run; all succeed."""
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
LOSSY = {"c2": 0.3, "c3": 0.3}
HEALTHY: dict[str, float | None] = {"c2": 0.0, "c3": 0.0}
PEERS = {"c2": report({"c1": 0.3, "c3": 0.0}), "c3": report({"c1": 0.3, "c2": 0.0})}


STOP_ALL = ("systemctl", "stop", "--no-block", "mariadb.service", "keystone.service")


def test_ejection_moves_the_vip_then_stops_the_database_then_closes_apis(ran: list[tuple[str, ...]]) -> None:
    host, peers = program.Outlier(CONFIG), Scripted(LOSSY, PEERS)
    host.evaluate(peers)
    ran.clear()
    host.evaluate(peers)
    assert [command[0] for command in ran] == ["attrd_updater", "systemctl", program.sys.executable]
    assert ran[0][1:] == ("--name", "unfit", "--update", "loss")
    assert ran[1][1:] == ("stop", "--no-block", "mariadb.service")
    assert ran[2][-2:] == ("close", "10.0.0.1:5000")
    assert peers.out
    assert program.OUT.exists()
    assert json.loads(program.FACTS.read_text()) == {"out": True, "unfit": "loss", "lost": LOSSY, "full": ""}


def test_ejection_needs_two_consecutive_evaluations(ran: list[tuple[str, ...]]) -> None:
    host = program.Outlier(CONFIG)
    for reports in (PEERS, {**PEERS, "c2": report({"c1": 0.3, "c3": 0.2})}, PEERS):
        host.evaluate(peers := Scripted(LOSSY, reports))
        assert not peers.out
    assert not program.OUT.exists()


def test_pings_speed_up_only_while_in_service() -> None:
    peers = Scripted({"c2": 0.04, "c3": 0.0}, PEERS)
    assert peers.ping_speedup() > 1
    peers.out = True
    assert peers.ping_speedup() == 1, "recovery is measured at the normal rate"


def test_ejection_runs_once_and_stops_the_remaining_units_later(ran: list[tuple[str, ...]], now: list[float]) -> None:
    host, peers = program.Outlier(CONFIG), Scripted(LOSSY, PEERS)
    host.evaluate(peers)
    ran.clear()
    for _ in range(5):
        host.evaluate(peers)
    assert len(ran) == 3
    for _ in range(5):
        now[0] += program.STOP_DELAY_S
        host.evaluate(peers)
    assert ran[3:] == [STOP_ALL]


@pytest.mark.parametrize("age", [1, 3600])
def test_a_restarted_daemon_completes_a_recent_ejection(ran: list[tuple[str, ...]], age: int) -> None:
    """Not after an old ejection: the host may be returning."""
    program.OUT.touch()
    os.utime(program.OUT, (0, time.time() - age))
    program.Outlier(CONFIG).evaluate(Scripted(LOSSY, PEERS, out=True))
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


def test_a_host_is_out_until_all_units_have_started(ran: list[tuple[str, ...]], starting: list[Starting]) -> None:
    program.OUT.touch()
    host, peers = program.Outlier(CONFIG), Scripted(HEALTHY, PEERS, out=True)
    host.evaluate(peers)
    assert not starting, "the hold-down time has only begun"
    host.evaluate(peers)
    assert starting[0].argv[-2:] == CONFIG["units"]
    assert starting[0].argv[2].endswith("drain.py open 10.0.0.1:5000"), "its API servers were closed, not stopped"
    host.evaluate(peers)
    assert peers.out
    assert program.OUT.exists()
    starting[0].ended = True
    host.evaluate(peers)
    assert not peers.out
    assert not program.OUT.exists()
    assert len(starting) == 1
    assert ran[-1] == ("attrd_updater", "--name", "unfit", "--delete")


def test_an_early_return_cancels_the_delayed_stop(
    ran: list[tuple[str, ...]], starting: list[Starting], now: list[float]
) -> None:
    host, peers = program.Outlier(CONFIG), Scripted(LOSSY, PEERS)
    host.evaluate(peers)
    host.evaluate(peers)
    peers._shares = HEALTHY  # pyright: ignore[reportPrivateUsage]
    host.evaluate(peers)
    host.evaluate(peers)
    assert starting
    now[0] += program.STOP_DELAY_S
    host.evaluate(peers)
    assert STOP_ALL not in ran


def test_loss_during_a_return_ejects_again(ran: list[tuple[str, ...]], starting: list[Starting]) -> None:
    program.OUT.touch()
    host, peers = program.Outlier(CONFIG), Scripted(HEALTHY, PEERS, out=True)
    host.evaluate(peers)
    host.evaluate(peers)
    peers._shares = LOSSY  # pyright: ignore[reportPrivateUsage]
    host.evaluate(peers)
    host.evaluate(peers)
    assert starting[0].killed
    assert peers.out
    assert ran[-2][:2] == ("systemctl", "stop")


def test_a_return_continues_through_missed_replies_and_slight_loss(
    ran: list[tuple[str, ...]], starting: list[Starting]
) -> None:
    """With a slow CPU it misses all replies for a second. Starting over each time takes 449 s instead of 173 s."""
    host, peers = program.Outlier(CONFIG), Scripted(HEALTHY, PEERS, out=True)
    host.evaluate(peers)
    host.evaluate(peers)
    little: Shares = {"c2": 0.1, "c3": 0.1}
    for shares in ({"c2": None, "c3": None}, little):
        peers._shares = shares  # pyright: ignore[reportPrivateUsage]
        host.evaluate(peers)
    assert not starting[0].killed
    starting[0].ended = True
    host.evaluate(peers)
    assert not peers.out


def test_flapping_loss_backs_off_returns(
    ran: list[tuple[str, ...]], starting: list[Starting], now: list[float]
) -> None:
    """Loss in every other minute, for two hours. Each return causes another failover."""
    host, peers = program.Outlier({**CONFIG, "calm": 10.0}), Scripted(HEALTHY, PEERS)
    returns: list[int] = []
    for second in range(0, 9000, 10):
        lossy = second < 7200 and second % 120 < 60
        peers._shares, peers._peer_reports = (LOSSY, PEERS) if lossy else (HEALTHY, HEALTHY_PEERS)  # pyright: ignore[reportPrivateUsage]
        if starting and not starting[-1].ended and not starting[-1].killed:
            starting[-1].ended = True
            returns.append(second)
        host.evaluate(peers)
        now[0] += 10
    assert 3 <= len([second for second in returns if second < 7200]) < 15
    assert not peers.out, "it returns eventually"


def test_a_lossy_host_returns_when_too_few_peers_are_in_service(
    ran: list[tuple[str, ...]], starting: list[Starting], now: list[float]
) -> None:
    lost: Shares = {"c2": 0.3, "c3": None}
    host, peers = program.Outlier(CONFIG), Scripted(lost, {"c2": PEERS["c2"]}, out=True)
    host.evaluate(peers)
    assert not starting, "a briefly unresponsive peer has not failed"
    now[0] += program.NEEDED_AFTER_S
    host.evaluate(peers)
    assert len(starting) == 1
    starting[0].ended = True
    host.evaluate(peers)
    assert not peers.out
    host.evaluate(peers)
    assert ran[-1] == ("attrd_updater", "--name", "unfit", "--delete"), "it stays in service"


@pytest.fixture
def now(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """A settable monotonic clock."""
    now = [1000.0]
    monkeypatch.setattr(program.time, "monotonic", lambda: now[0])
    return now


def test_an_isolated_host_gives_up_the_vip(ran: list[tuple[str, ...]], now: list[float]) -> None:
    """Corosync survives on another link, which would leave the VIP behind a dead cable."""
    host, peers = program.Outlier(CONFIG), Scripted(HEALTHY, PEERS)
    host.evaluate(peers)
    ran.clear()
    peers._shares, peers._peer_reports = {"c2": None, "c3": None}, {}  # pyright: ignore[reportPrivateUsage]
    now[0] += program.ALONE_AFTER_S - 1
    host.evaluate(peers)
    assert ran == []
    now[0] += 1
    host.evaluate(peers)
    assert ran == [("attrd_updater", "--name", "unfit", "--update", "alone")]
    assert not peers.out, "its services keep running for local use"
    peers._peer_reports = {"c2": PEERS["c2"]}  # pyright: ignore[reportPrivateUsage]
    host.evaluate(peers)
    now[0] += program.ALONE_HOLD_S - 1
    host.evaluate(peers)
    assert ran[1:] == [], "a transition now would fence the booting peer before it joins Pacemaker"
    now[0] += 1
    host.evaluate(peers)
    assert ran[1:] == [("attrd_updater", "--name", "unfit", "--delete")]


@pytest.fixture
def free(ran: list[tuple[str, ...]], monkeypatch: pytest.MonkeyPatch) -> dict[str, float]:
    """Folder -> free bytes on its disk."""
    free = dict.fromkeys(CONFIG["disks"], 1000.0)
    monkeypatch.setattr(program, "_free", free.__getitem__)
    return free


HEALTHY_PEERS = {"c2": report(HEALTHY), "c3": report(HEALTHY)}


def test_a_full_disk_ejects_the_host_until_space_is_freed(
    ran: list[tuple[str, ...]], starting: list[Starting], now: list[float], free: dict[str, float]
) -> None:
    host, peers = program.Outlier(CONFIG), Scripted(HEALTHY, HEALTHY_PEERS)
    host.evaluate(peers)
    assert not peers.full
    free["/var/lib/rabbitmq"] = 399
    host.evaluate(peers)
    assert peers.full
    assert not peers.out, "peers that share the disk have not reported it yet"
    now[0] += program.FULL_AFTER_S
    host.evaluate(peers)
    assert peers.out
    assert ran[1] == ("attrd_updater", "--name", "unfit", "--update", "disk")
    assert ran[-2][:2] == ("systemctl", "stop")
    facts = json.loads(program.FACTS.read_text())
    assert (facts["out"], facts["unfit"], facts["full"]) == (True, "disk", "/var/lib/rabbitmq")
    # The daemon may restart meanwhile, and stopping services may free a little space.
    host, free["/var/lib/rabbitmq"] = program.Outlier(CONFIG), 399
    host.evaluate(peers)
    free["/var/lib/rabbitmq"] = 500
    for _ in range(3):
        host.evaluate(peers)
    assert not starting
    free["/var/lib/rabbitmq"] = 600
    host.evaluate(peers)
    host.evaluate(peers)
    assert len(starting) == 1
    starting[0].ended = True
    host.evaluate(peers)
    assert not peers.out


@pytest.mark.parametrize(
    ("shares", "reports"),
    [
        pytest.param(HEALTHY, {**HEALTHY_PEERS, "c3": report(HEALTHY, full=True)}, id="another one is full"),
        pytest.param({"c2": 0.0, "c3": 0.1}, HEALTHY_PEERS, id="another one loses packets, and may leave"),
    ],
)
@pytest.mark.usefixtures("ran")
def test_a_full_disk_does_not_eject_without_a_healthy_majority(
    shares: Shares, reports: Mapping[str, PeerReport], now: list[float], free: dict[str, float]
) -> None:
    free["/var/lib/mysql"] = 0
    host, peers = program.Outlier(CONFIG), Scripted(shares, reports)
    for _ in range(3):
        host.evaluate(peers)
        now[0] += program.FULL_AFTER_S
    assert not peers.out
    assert json.loads(program.FACTS.read_text())["full"] == "/var/lib/mysql"


def run_for(host: program.Outlier, peers: Scripted, now: list[float], slowdown: float, seconds: float) -> None:
    for _ in range(round(seconds)):
        now[0] += 1
        host.evaluate(peers, slowdown)


def test_a_starved_host_refuses_clients_until_the_load_ends(ran: list[tuple[str, ...]], now: list[float]) -> None:
    host, peers = program.Outlier({**CONFIG, "calm": 10.0}), Scripted(HEALTHY, HEALTHY_PEERS)
    run_for(host, peers, now, 1, 1)
    assert not peers.busy
    ran.clear()
    run_for(host, peers, now, program.STARVED - 1, 60)
    assert (ran, peers.busy) == ([], True), "busy, but not starved"
    run_for(host, peers, now, 100, 1)
    assert ran == [(program.GATE, "close"), ("attrd_updater", "--name", "unfit", "--update", "cpu")]
    assert not peers.out, "its database and broker keep running"
    assert program.check() == 1
    run_for(host, peers, now, program.BUSY, 30)
    run_for(host, peers, now, 1, 10)
    assert ran[2:] == []
    assert peers.busy, "peers must not rely on it yet"
    run_for(host, peers, now, 1, 1)
    assert ran[2:] == [(program.GATE, "open"), ("attrd_updater", "--name", "unfit", "--delete")]
    assert program.check() == 0


@pytest.mark.parametrize(
    ("shares", "reports", "starts"),
    [
        pytest.param(HEALTHY, {**HEALTHY_PEERS, "c3": report(HEALTHY, busy=True)}, False, id="another one is busy"),
        pytest.param({"c2": 0.0, "c3": 0.1}, HEALTHY_PEERS, False, id="another one loses packets, and may leave"),
        pytest.param(HEALTHY, HEALTHY_PEERS, True, id="it boots"),
    ],
)
def test_a_starved_host_keeps_serving_while_booting_or_needed(
    shares: Shares,
    reports: Mapping[str, PeerReport],
    starts: bool,
    ran: list[tuple[str, ...]],
    now: list[float],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(program, "is_booting", lambda: starts)
    host, peers = program.Outlier(CONFIG), Scripted(shares, reports)
    peers.booting = starts
    run_for(host, peers, now, 100, 60)
    assert ran == [("attrd_updater", "--name", "unfit", "--delete")]


def test_a_starved_host_serves_again_when_too_few_others_do(ran: list[tuple[str, ...]], now: list[float]) -> None:
    host = program.Outlier(CONFIG)
    run_for(host, Scripted(HEALTHY, HEALTHY_PEERS), now, 100, 1)
    run_for(host, Scripted({"c2": 0.0, "c3": None}, {"c2": report(HEALTHY)}), now, 100, 60)
    assert [command[1] for command in ran if command[0] == program.GATE] == ["close", "open"]


def test_the_clouds_own_load_is_not_foreign(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, now: list[float]) -> None:
    """By slowness alone, a busy lab's controller would refuse clients seven times in half an hour."""
    monkeypatch.setattr(outlier_canary, "CGROUPS", tmp_path)
    foreign = outlier_canary.ForeignProcesses(["keystone.service", "ceph-osd@*.service", "stopped.service"])
    groups = ("", "system.slice/keystone.service", "system.slice/system-osd.slice/ceph-osd@3.service")

    def dominate(*used: int) -> bool:
        for group, usec in zip(groups, used, strict=True):
            (tmp_path / group).mkdir(parents=True, exist_ok=True)
            (tmp_path / group / "cpu.stat").write_text(f"usage_usec {usec}\nuser_usec 0\n")
        now[0] += outlier_canary.INTERVAL_S
        return foreign.dominate()

    assert not dominate(9000, 500, 0), "usage from before the first reading"
    assert not dominate(9100, 530, 30)
    assert dominate(9200, 550, 50)
    assert not dominate(9300, 60, 50), "Keystone was restarted"
    assert not dominate(9300, 60, 50), "the host is idle"


_CANARY_SCRIPT = """
import os, select, signal, time
from fournines.services.supervision.onhost import outlier_canary
fork, children = os.fork, []
os.fork = lambda: children.append(fork()) or children[0]
canary = outlier_canary.Canary()
os.kill(children[0], signal.SIGSTOP)
canary.slowdown(sample=True)
time.sleep(outlier_canary.INTERVAL_S)
print(canary.slowdown(sample=True))
os.kill(children[0], signal.SIGCONT)
select.select([canary._reply], [], [])
os.kill(children[0], signal.SIGSTOP)
canary.slowdown(sample=True)
time.sleep(0.5)
print(canary.slowdown(sample=True), canary.slowdown(sample=False))
os.kill(children[0], signal.SIGCONT)
"""


def test_the_canary_counts_a_running_late_sample_and_exits_with_its_parent() -> None:
    """The child shares stdout, so `run` only returns once the child has exited."""
    result = subprocess.run(
        [sys.executable, "-c", _CANARY_SCRIPT], capture_output=True, text=True, timeout=60, check=True
    )
    once, twice, untried = map(float, result.stdout.split())
    assert once == untried == 1
    assert twice >= 50


def test_a_missing_folder_is_never_full(tmp_path: Path) -> None:
    assert program._free(str(tmp_path)) > 0  # pyright: ignore[reportPrivateUsage]
    assert program._free(str(tmp_path / "none")) == float("inf")  # pyright: ignore[reportPrivateUsage]


def test_the_missing_member_marker_matches_galeras() -> None:
    assert str(program.MEMBER_MISSING) == galera_member.MISSES


def test_status_reports_why_a_controller_is_unfit() -> None:
    cloud = load("lab")
    facts = {"out": True, "unfit": "disk", "lost": HEALTHY, "full": "/var/lib/mysql"}
    reports = {"c1": facts, "c2": {**facts, "out": False, "unfit": ""}, "c3": {**facts, "full": ""}}
    remarks = list(catalogue()["outlier"].status_lines(cloud, {"outlier": reports}))
    assert [(remark.text.split()[0], remark.code, "/var/lib/mysql" in remark.text) for remark in remarks] == [
        ("c1", "OUTLIER-DISK-FULL", True),
        ("c2", "OUTLIER-DISK-LOW", True),
        ("c3", "OUTLIER-RETURNING", False),
    ]
    alone = {**facts, "out": False, "unfit": "alone", "full": ""}
    (remark,) = catalogue()["outlier"].status_lines(cloud, {"outlier": {"c1": alone}})
    assert (remark.text.split()[0], remark.code) == ("c1", "OUTLIER-ISOLATED")
    (remark,) = catalogue()["outlier"].status_lines(cloud, {"outlier": {"c1": {**alone, "unfit": "cpu"}}})
    assert (remark.text.split()[0], remark.code) == ("c1", "OUTLIER-CPU-STARVED")


def test_a_booting_host_reports_itself_as_out(
    free_port: int, ran: list[tuple[str, ...]], monkeypatch: pytest.MonkeyPatch
) -> None:
    every, boots = peers(free_port), [True]
    monkeypatch.setattr(program, "is_booting", lambda: boots[0])
    for wanted in (True, False):
        boots[0] = wanted
        program.Outlier(CONFIG).evaluate(every["c1"])
        rounds(every, 1)
        assert every["c2"].reports()["c1"].out is wanted


def test_a_return_waits_for_the_hold_down_time(ran: list[tuple[str, ...]], starting: list[Starting]) -> None:
    host, peers = program.Outlier({**CONFIG, "calm": 3600.0}), Scripted(HEALTHY, PEERS, out=True)
    for _ in range(3):
        host.evaluate(peers)
    assert not starting
    assert peers.out


@pytest.mark.usefixtures("ran")
def test_a_failed_attribute_update_is_retried_and_logged_once(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    answers = iter(["attrd_updater: refused", "attrd_updater: refused", ""])
    calls: list[tuple[str, ...]] = []

    def run(*argv: str) -> str:
        if argv[0] != "attrd_updater":
            return ""
        calls.append(argv)
        return next(answers)

    monkeypatch.setattr(program, "_run", run)
    host, peers = program.Outlier(CONFIG), Scripted(LOSSY, PEERS)
    for _ in range(4):
        host.evaluate(peers)
    assert len(calls) == 3
    logged = [line for line in capsys.readouterr().out.splitlines() if not line.startswith("out of service")]
    assert logged == ["attrd_updater: refused", "unfit: loss"]


def test_a_failed_command_returns_its_error() -> None:
    assert program._run("true") == ""  # pyright: ignore[reportPrivateUsage]
    failed = program._run("sh", "-c", "echo no such rule >&2; exit 3")  # pyright: ignore[reportPrivateUsage]
    assert failed.endswith(": no such rule")


def test_only_cluster_and_supervision_services_survive_an_ejection() -> None:
    independent = {"bind", "prometheus"}  # they serve their own copy, and hold up no other host
    independent |= {"recovery"}  # an ejected host may be the DC
    independent |= {"monitoring"}  # it reports the ejection, and is outvoted if it is wrong
    independent |= {"keystone-replica"}  # it must still hear of a promotion
    independent |= {"bgp"}  # its route is the last resort if all controllers are unfit
    stays = {name for name, service in catalogue().items() if service.roles == ("control",) and service.leaves == ()}
    assert (
        stays == {"corosync", "haproxy", "haproxy-local", "memcached", "outlier", "pacemaker", "watchdog"} | independent
    )


def test_the_verdict_on_the_certificate_stays_until_haproxy_gives_another(ran, monkeypatch):
    monkeypatch.setattr(program, "REFRESH_S", 0)
    # No timeout, which a busy test machine would reach.
    connect = socket.create_connection
    monkeypatch.setattr(socket, "create_connection", lambda address, timeout: connect(address))

    def respond(body):
        with server.accept()[0] as connection:
            connection.recv(4096)
            connection.sendall(body and b"HTTP/1.1 200 OK\r\n\r\n" + body)

    with socket.create_server(("127.0.0.1", 0)) as server:
        host = program.Outlier(CONFIG | {"health": f"http://127.0.0.1:{server.getsockname()[1]}/"})
        for body, unfit in ((b"", ""), (b"untrusted", "certificate"), (b"", "certificate"), (b"ok", "")):
            threading.Thread(target=respond, args=(body,), daemon=True).start()
            host.evaluate(Scripted(HEALTHY, HEALTHY_PEERS))
            assert json.loads(program.FACTS.read_text())["unfit"] == unfit
