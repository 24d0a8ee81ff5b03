"""Whole drills with the real prober against a real HTTPS server. The hosts are fakes; tests/lab uses real ones."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any

import pytest
from fake_cloud import FakeCloud, Member, Mode
from independent_client import drill_times, longest_outage, polling

from fournines.clients.probes import Connections
from fournines.clients.verify.run import Verified
from fournines.deploy.gather import CheckResult
from fournines.deploy.inspect import HostView, ServiceView
from fournines.drills.drill import Run, drill
from fournines.drills.evidence import read
from fournines.drills.faults import Fault, named, undo_on
from fournines.drills.forecast import Forecast
from fournines.drills.heal_guard import always_healed
from fournines.drills.results import Results
from fournines.drills.targets import NO_TARGET
from fournines.drills.windows import Windows
from fournines.errors import DrillError
from fournines.events import Observer, silent
from fournines.hosts import Host as Reached
from fournines.hosts import PowerState
from fournines.model.cloud import Cloud, Endpoint, Host, Network, Placement
from fournines.model.strategies import ACTIVE_ACTIVE, QUORUM
from fournines.state import State, Vault

APIS = ("keystone", "glance", "horizon", "radosgw")
QUICK = Windows(baseline=3, clean=4, steady=3, served=20, healthy=10, failback=3)
"""Long enough for the slowest probe (one request every two seconds) and for delays on a busy machine."""


@dataclass
class Stop(Fault):
    """The API refuses connections for two seconds and then recovers, as in a failover."""

    name = "stop"
    letter = "D"
    silences = True
    keystone: FakeCloud
    healed: int = 0
    transitions: list[tuple[float, float]] = field(default_factory=list[tuple[float, float]])

    def inject(self, targets: Sequence[Reached]) -> None:
        self.transitions.append(self.keystone.become("refuse"))
        threading.Timer(2.4, lambda: self.transitions.append(self.keystone.become("up"))).start()

    def heal(self, targets: Sequence[Reached]) -> None:
        self.healed += 1


def cloud() -> Cloud:
    address = {"management": IPv4Address("127.0.0.1")}
    hosts = tuple(Host(f"c{n}", n, frozenset(), None, "nova", (), (), address, None, None) for n in (1, 2, 3))
    network = Network("management", IPv4Network("127.0.0.0/8"), IPv4Address("127.0.0.1"), None, 1500)
    services = {
        "pacemaker": Placement("pacemaker", QUORUM, hosts, (), ()),
        "galera": Placement("galera", QUORUM, hosts, (), ()),
        **{name: Placement(name, ACTIVE_ACTIVE, hosts, (), (Endpoint(name, 5000),)) for name in APIS},
    }
    return Cloud("lab", "RegionOne", "cell1", 0.9999, "lab", {"management": network}, hosts, services)


def views(ok: bool = True) -> Mapping[str, HostView]:
    galera = {"status": "Primary", "uuid": "u", "conf_id": 3, "size": 3, "writer": "c2"}

    def member(facts: dict[str, Any] | None = None) -> ServiceView:
        return ServiceView(CheckResult(ok, "" if ok else "Joining", 0.1), facts, "")

    return {
        name: HostView(
            True,
            "",
            {"pacemaker": member({"vip": name == "c1"}), "galera": member(galera)} | {api: member() for api in APIS},
        )
        for name in ("c1", "c2", "c3")
    }


def run_of(keystone: FakeCloud, folder: Path, fault: Fault, target: str, **changed: Any) -> Run:
    known: dict[str, Any] = {
        "cloud": cloud(),
        "fleet": {name: Member(name, keystone.tables.folder) for name in ("c1", "c2", "c3")},
        "fault": fault,
        "target": target,
        "api": keystone.api(),
        "look": views,
        "verify": lambda: (Verified("keystone", True, "a token", 0.1),),
        "results": lambda: Results.new(folder, fault.name),
        "observer": silent,
        "windows": QUICK,
    }
    return Run(**(known | changed))


def test_a_drill(keystone: FakeCloud, tmp_path: Path) -> None:
    fault = Stop(keystone)
    # c3 is only a database member, so no failover floor can void the drill.
    forecasts: list[Forecast] = []
    report = run_of(keystone, tmp_path, fault, "c3", on_forecast=forecasts.append)()
    (down_from, down_by), (up_from, up_by) = fault.transitions
    data = report.as_json()
    assert list(data)[:5] == ["drill", "target", "fidelity", "probes", "audits"]
    assert data["connections"] == "fresh"
    assert (data["drill"], data["target"], data["fidelity"], data["hosts"]) == ("stop", "c3", "container", ["c3"])
    names = ["token", "read", "write", "image-read", "image-write", "dashboard", "s3-get", "s3-put"]
    assert [probe["name"] for probe in data["probes"]] == names, "in deployment order"
    for probe in data["probes"]:
        assert list(probe)[:7] == ["name", "service", "requests", "errors", "outage", "budget_s", "bound_s"]
        assert probe["requests"] > probe["errors"] > 0
        assert probe["outage"]["lower_s"] <= up_by - down_from + 0.5
        assert probe["outage"]["upper_s"] >= up_from - down_by
        assert probe["phases"]["fault"]["outage"] == probe["outage"]
        assert probe["phases"]["baseline"]["outages"] == probe["phases"]["failback"]["outages"] == 0
    verdicts = {audit["name"]: audit["verdict"] for audit in data["audits"]}
    names = ["acknowledged-objects", "acknowledged-writes", "one-primary-component", "one-vip-holder", "tables-equal"]
    assert verdicts == dict.fromkeys([*names, "recovered", "round-trips"], "ok")
    (expected,) = forecasts
    assert expected.hosts == ("c3",)
    assert {each.probe.name: each.budget_s for each in expected.probes} == {
        one.name: one.budget_s for one in report.probes
    }
    for each, one in zip(expected.probes, report.probes, strict=True):
        assert each.bound_s == pytest.approx(one.bound_s, abs=0.05), "both use the baseline latency"
    assert fault.healed >= 2
    assert keystone.tables.ids("write") | keystone.tables.ids("image-write") == set(), "the probes' rows are removed"
    assert (keystone.objects, keystone.keys) == (None, {}), "and their objects"
    latest = tmp_path / "latest"
    assert latest.is_symlink()
    assert json.loads((latest / "report.json").read_text()) == data
    marks = [json.loads(line)["what"] for line in (latest / "faults.jsonl").read_text().splitlines()]
    assert marks == ["inject", "injected", "heal", "healed", "healthy", "stop"]
    assert len((latest / "samples.jsonl").read_text().splitlines()) == sum(p["requests"] for p in data["probes"])
    text = report.text()
    assert max(len(line) for line in text.splitlines() if not line.startswith("evidence")) <= 80
    for word in ("token", "read", "write", "acknowledged-writes", "budget", "bound"):
        assert word in text
    if not report.void:  # on a busy machine the prober may stall, which rightly voids the drill
        assert report.exit_code == 0


def test_a_focused_drill_with_own_budgets_and_a_second_client(keystone: FakeCloud, tmp_path: Path) -> None:
    own = replace(cloud(), budgets={"D": {"token": 0, "write": 4.5, "read": 600}})
    forecasts: list[Forecast] = []
    run = run_of(keystone, tmp_path, Stop(keystone), "c3", cloud=own, focus="keystone", on_forecast=forecasts.append)
    with polling(keystone.api(), ["read"]) as seen:
        report = run()
    probes = {probe.name: probe for probe in report.probes}
    assert [probes[name].interval_s for name in ("token", "write", "image-read")] == [0.25, 0.5, 8]
    assert probes["token"].requests > 4 * probes["image-read"].requests > 0
    assert (probes["token"].verdict, probes["read"].verdict, probes["write"].deadline_s) == ("missed", "met", 4.5)
    assert [each.budget_s for each in forecasts[0].probes] == [probe.budget_s for probe in report.probes]
    assert {audit.verdict for audit in report.audits} == {"ok"}
    assert 0 < longest_outage(seen["read"], *drill_times(tmp_path / "latest")) <= probes["read"].interruption.upper_s
    stored = read(tmp_path / "latest").drills[0].measured
    assert [(one.verdict, one.deadline_s, one.background) for one in stored.probes] == [
        (one.verdict, one.deadline_s, one.background) for one in report.probes
    ]


def test_an_incomplete_final_inspection_is_repeated(keystone: FakeCloud, tmp_path: Path) -> None:
    busy, mine = threading.Event(), threading.current_thread()
    without_facts = ServiceView(CheckResult(True, "", 0.1), None, "no facts: no answer within 15 s")

    def look() -> Mapping[str, HostView]:
        seen = dict(views())
        # Only the inspection during the round trips runs in another thread.
        if threading.current_thread() is not mine and busy.wait(60) and not timed_out:
            timed_out.append("late")
            seen["c1"] = HostView(True, "", {**seen["c1"].services, "pacemaker": without_facts})
        return seen

    def verify() -> Sequence[Verified]:
        busy.set()
        return (Verified("keystone", True, "a token", 0.1),)

    timed_out: list[str] = []
    report = run_of(keystone, tmp_path, named("null"), NO_TARGET, look=look, verify=verify)()
    assert timed_out == ["late"]
    assert {audit.name: audit.verdict for audit in report.audits}["one-vip-holder"] == "ok"


def test_an_incomplete_inspection_is_repeated_before_targeting(keystone: FakeCloud, tmp_path: Path) -> None:
    without_facts = ServiceView(CheckResult(True, "", 0.1), None, "no facts: no answer within 15 s")
    looks = [{**views(), "c1": HostView(True, "", {**views()["c1"].services, "pacemaker": without_facts})}, views()]

    class Unable(Stop):
        def possible(self, targets: Sequence[Reached]) -> None:
            raise DrillError(f"not on {targets[0].name}")

    with pytest.raises(DrillError, match="not on c1"):
        run_of(keystone, tmp_path, Unable(keystone), "vip", look=lambda: looks.pop(0))()


@dataclass
class Switch(Member):
    """A member with power control."""

    state: PowerState = "on"
    boots: int = 0
    """The number of commands that it still rejects."""

    def argv(self, command: Sequence[str]) -> list[str]:
        self.boots -= 1
        return super().argv(command) if self.boots < 0 else ["false"]

    def power(self) -> PowerState:
        return self.state

    def power_on(self) -> None:
        self.state = "on"

    def power_off(self) -> None:
        self.state = "off"


def test_a_host_fenced_late_is_powered_on_again(keystone: FakeCloud, tmp_path: Path) -> None:
    """A fence leaves a lab host off, and nothing else would power it on."""
    fault = Stop(keystone)
    host = Switch("c3", keystone.tables.folder)
    fleet = {name: Member(name, keystone.tables.folder) for name in ("c1", "c2")} | {"c3": host}
    fences = [host.power_off]

    def look() -> Mapping[str, HostView]:
        if fault.transitions and fault.healed > 1 and fences:
            fences.pop()()
        return views(ok=host.state == "on")

    report = run_of(keystone, tmp_path, fault, "c3", fleet=fleet, look=look)()
    assert any(note.startswith("c3 ") and "fenced late" in note for note in report.notes)
    assert {audit.name: audit.verdict for audit in report.audits}["recovered"] == "ok"


def test_a_rebooted_host_boots_before_the_heal(
    keystone: FakeCloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fournines.drills.faults.FENCE_SETTLE_S", 0.1)
    host = Switch("c3", keystone.tables.folder)

    class Reset(Stop):
        def inject(self, targets: Sequence[Reached]) -> None:
            super().inject(targets)
            host.boots = 5

        def heal(self, targets: Sequence[Reached]) -> None:
            undo_on([host], ["true"])

    fleet = {name: Member(name, keystone.tables.folder) for name in ("c1", "c2")} | {"c3": host}
    report = run_of(keystone, tmp_path, Reset(keystone), "c3", fleet=fleet)()
    assert {audit.name: audit.verdict for audit in report.audits}["recovered"] == "ok"


@pytest.mark.parametrize("connections", ["fresh", "kept"])
def test_null_measures_noise_and_changes_nothing(connections: Connections, keystone: FakeCloud, tmp_path: Path) -> None:
    @contextmanager
    def slow(note: Callable[[str], None], file: Path) -> Generator[None]:
        yield
        note("cores were slow")

    report = run_of(keystone, tmp_path, named("null"), NO_TARGET, connections=connections, neighbours=slow)()
    assert report.as_json()["connections"] == connections
    assert "cores were slow" in report.notes
    assert report.noise.starts == sum(probe.requests for probe in report.probes) > 0
    assert all(probe.bound_s == 0 and probe.budget_s == 0 and probe.errors == 0 for probe in report.probes)
    assert keystone.changes == []


def test_a_drill_refuses_an_unhealthy_cloud(keystone: FakeCloud, tmp_path: Path) -> None:
    fault = Stop(keystone)
    windows = Windows(healthy=0.2)
    with pytest.raises(DrillError, match=r"galera.* c1.* Joining") as caught:
        run_of(keystone, tmp_path, fault, "vip", look=lambda: views(ok=False), windows=windows)()
    assert caught.value.code == "DRILL-CLOUD-UNHEALTHY"
    assert fault.transitions == []
    assert fault.healed == 2, "at the start and on exit"


def test_slow_cpus_extend_the_health_timeout(keystone: FakeCloud, tmp_path: Path) -> None:
    looks = iter([False, False])
    slow = run_of(
        *(keystone, tmp_path, Stop(keystone), NO_TARGET),
        look=lambda: views(next(looks, True)),
        pace=lambda: 0.01,
        windows=Windows(healthy=0.2),
    )
    with pytest.raises(DrillError) as caught:
        slow()
    assert caught.value.code == "TARGET-MISSING", "it got past the health check"


def test_slow_cpus_extend_the_round_trip_timeout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a busy machine causes a violation, which ends a campaign."""
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    bounds: list[float] = []

    def run(**known: Any) -> Any:
        return known["verify"]

    def trips(cloud: Cloud, vault: Vault, observer: Observer, bound: float) -> None:
        bounds.append(bound)

    def pace(cloud: Cloud) -> float:
        return 0.25

    monkeypatch.setattr("fournines.drills.drill.Run", run)
    monkeypatch.setattr("fournines.drills.drill.verify", trips)
    monkeypatch.setattr("fournines.drills.drill.now", pace)
    drill(cloud(), {}, State("lab"), named("null"), NO_TARGET)
    assert bounds == [360]


def test_a_drill_refuses_while_a_host_is_in_maintenance(keystone: FakeCloud, tmp_path: Path) -> None:
    def in_maintenance(seen: Mapping[str, HostView]) -> list[str]:
        return [name for name in seen if name == "c2"]

    fault = Stop(keystone)
    with pytest.raises(DrillError, match="c2") as caught:
        run_of(keystone, tmp_path, fault, "vip", in_maintenance=in_maintenance)()
    assert caught.value.code == "DRILL-HOST-IN-MAINTENANCE"
    assert "nines maintain c2 --done" in str(caught.value.remedy)
    assert fault.transitions == []
    assert fault.healed == 0, "a heal would power on the host in maintenance"


@pytest.mark.parametrize(
    ("mode", "seen", "busy"),
    [("error", r"status 503", False), ("hang", r"\(deadline \d+\)", True)],
    ids=["an error response", "only timeouts, as on a busy machine"],
)
def test_no_fault_is_injected_after_a_failed_baseline(
    keystone: FakeCloud, tmp_path: Path, mode: Mode, seen: str, busy: bool
) -> None:
    fault = Stop(keystone)

    def observer(event: Any) -> None:
        if event.kind == "start" and event.stage == "baseline":
            keystone.become(mode)

    with pytest.raises(DrillError, match=seen) as caught:
        run_of(keystone, tmp_path, fault, "vip", observer=observer)()
    assert caught.value.code == "DRILL-BASELINE-NOT-CLEAN"
    assert ("--speed 0.5" in str(caught.value.remedy)) == busy
    assert fault.transitions == []


HEALS = """
import subprocess, time
from fournines.drills.heal_guard import always_healed

def heal() -> None:
    print("healing", flush=True)
    subprocess.run(["sleep", "0.5"], check=True)
    print("healed", flush=True)

with always_healed(heal):
    print("injured", flush=True)
    time.sleep(60)
"""


def test_a_signal_heals_and_a_second_one_does_not_interrupt_it() -> None:
    process = subprocess.Popen(
        [sys.executable, "-c", HEALS],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        start_new_session=True,
    )
    assert process.stdout is not None
    assert process.stdout.readline() == "injured\n"
    os.kill(process.pid, signal.SIGTERM)
    assert process.stdout.readline() == "healing\n"
    time.sleep(0.2)
    # Like Ctrl-C, this also signals the heal's child process.
    os.killpg(process.pid, signal.SIGINT)
    rest = process.communicate(timeout=30)[0]
    assert rest == "healed\n"
    assert process.returncode != 0


def test_nohup_survives_sighup() -> None:
    process = subprocess.Popen(
        ["nohup", sys.executable, "-c", HEALS], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    )
    assert process.stdout is not None
    assert process.stdout.readline() == "injured\n"
    os.kill(process.pid, signal.SIGHUP)
    time.sleep(0.5)
    assert process.poll() is None
    os.kill(process.pid, signal.SIGTERM)
    assert process.communicate(timeout=30)[0] == "healing\nhealed\n"


def test_an_exception_heals() -> None:
    healed: list[float] = []
    with pytest.raises(RuntimeError, match="of the drill"), always_healed(lambda: healed.append(time.monotonic())):
        raise RuntimeError("of the drill")
    assert len(healed) == 1
