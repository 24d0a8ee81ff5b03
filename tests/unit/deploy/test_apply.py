"""Applying stages to three hosts, each the real agent under a folder: order, health, rolling restarts, kills."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import textwrap
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, Literal

import pytest
from deploy_support import NOWHERE, LocalHost, call_here, execute_doubles

from fournines.deploy import apply as apply_module
from fournines.deploy import driver as driver_module
from fournines.deploy import gather as gather_module
from fournines.deploy import rollout
from fournines.deploy.agent import programs
from fournines.deploy.apply import Outcome, apply
from fournines.deploy.gather import Change
from fournines.deploy.plan import plan
from fournines.deploy.rolling.guard import Guard
from fournines.deploy.rolling.runner import Runner
from fournines.errors import HostError, NinesError, WaitError
from fournines.events import Event, silent
from fournines.model.resources import File, Leftovers, Unit
from fournines.model.steps import Command, HostPart, OkToStop, Stage, Step

NAMES = ("c1", "c2", "c3")


class Lab:
    """Three hosts and two services: a database and an API that needs it."""

    def __init__(self, make_host: Callable[[str], LocalHost], folder: Path) -> None:
        self.hosts = {name: make_host(name) for name in NAMES}
        self.folder = folder
        self.journal = folder / "journal.jsonl"
        self.events: list[Event] = []

    def flag(self, name: str) -> Path:
        return self.folder / name

    def active(self, host: str, unit: str) -> Command:
        """Passes if the unit is active on that host and has no `sick` flag."""
        state, sick = self.hosts[host].path(f"/active/{unit}"), self.flag(f"sick-{unit}-{host}")
        script = f"state=inactive; read -r state < {state}; echo $state; [ $state = active ] && ! [ -e {sick} ]"
        return Command(awaits=f"{unit} to serve", argv=("sh", "-c", script))

    def stage(self, name: str, after: tuple[str, ...] = (), content: str = "a = 1\n", bound: float = 20) -> Stage:
        conf, unit = f"/etc/{name}.conf", f"{name}.service"
        resources = (File(path=conf, content=content), Unit(name=unit, reads=(conf,)))
        return Stage(
            name=name,
            after=after,
            timeout=bound,
            parts=tuple(HostPart(host=h, resources=resources, health=self.active(h, unit)) for h in self.hosts),
        )

    def step(self, stage: str, name: str, when: Literal["before", "started", "after"] = "after") -> Step:
        flag, log = self.flag(name), self.folder / "calls"
        return Step(
            name=name,
            host="c1",
            done=Command(awaits=f"{name} to be there", argv=("test", "-e", str(flag))),
            run=Command(awaits="", argv=("sh", "-c", f"echo c1 step {name} >> {log}; touch {flag}")),
            timeout=2,
            when=when,
        )

    def apply(self, *stages: Stage) -> Outcome:
        return apply(stages, self.hosts, self.events.append, self.journal)

    def calls(self) -> list[str]:
        """Starts, restarts and steps on all hosts since the previous call, in order."""
        log = self.folder / "calls"
        found = log.read_text().splitlines() if log.exists() else []
        log.unlink(missing_ok=True)
        return [
            line.replace("systemctl ", "") for line in found if "enable" not in line and "daemon-reload" not in line
        ]


@pytest.fixture
def piped(make_host: Callable[[str], LocalHost], tmp_path: Path) -> Lab:
    """Hosts whose agents run as separate processes, with their source piped in."""
    return Lab(make_host, tmp_path)


@pytest.fixture
def lab(piped: Lab, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """Hosts whose agents run in this process, which is faster."""
    monkeypatch.setattr(programs, "execute", execute_doubles)
    for module in (apply_module, gather_module, driver_module):
        monkeypatch.setattr(module, "call", call_here)
    return piped


def test_order_then_a_second_apply_that_does_nothing(piped: Lab) -> None:
    lab = piped
    database = replace(
        lab.stage("db"), steps=(lab.step("db", "bootstrap", "before"), lab.step("db", "schema")), start="serial"
    )
    stages = (database, lab.stage("api", after=("db",)))
    before = plan(stages, lab.hosts)
    assert len(before.changes) == 18
    assert [step.name for step in before.steps] == ["bootstrap", "schema"]
    assert not before.healthy

    outcome = lab.apply(*stages)
    calls = lab.calls()
    assert calls[:5] == [
        "c1 step bootstrap",
        "c1 start db.service",
        "c2 start db.service",
        "c3 start db.service",
        "c1 step schema",
    ]
    assert sorted(calls[5:]) == [f"{name} start api.service" for name in NAMES]
    assert len(outcome.moved) == 6
    assert outcome.steps == (("c1", "bootstrap"), ("c1", "schema"))

    assert plan(stages, lab.hosts).empty
    again = lab.apply(*stages)
    assert not again.changed
    assert lab.calls() == []


def test_independent_stages_run_at_once_and_a_failure_lets_the_others_end(lab: Lab) -> None:
    """`a` fails while `b` still waits for its health: `b` completes, and `d`, which needs both, never starts."""
    a, b = lab.stage("a", bound=1), lab.stage("b")
    d = lab.stage("d", after=("a", "b"))
    for name in NAMES:
        lab.flag(f"sick-a.service-{name}").touch()
        lab.flag(f"sick-b.service-{name}").touch()

    def heal(event: Event) -> None:
        lab.events.append(event)
        if event.kind == "fail" and event.stage == "a":
            for name in NAMES:
                lab.flag(f"sick-b.service-{name}").unlink()

    with pytest.raises(WaitError) as caught:
        apply((a, b, d), lab.hosts, heal, lab.journal)
    assert caught.value.codes == ("DEPLOY-UNHEALTHY",)
    for name, failure in zip(NAMES, caught.value.message.splitlines()[::2], strict=True):
        assert re.fullmatch(rf"{name}: .* 1 s .* a\.service to serve \(a\); last seen: active", failure)
    assert caught.value.message.splitlines()[1::2] == [f"  to do: nines logs {name} a" for name in NAMES]
    assert ("done", "b") in [(event.kind, event.stage) for event in lab.events if event.host is None]
    assert not [call for call in lab.calls() if "d.service" in call]


def test_rolling_restart_one_at_a_time_in_the_stages_order_with_health_between(lab: Lab) -> None:
    lab.apply(lab.stage("db"))
    lab.calls()
    changed = lab.stage("db", content="a = 2\n")
    changed = replace(changed, parts=(changed.parts[2], changed.parts[0], changed.parts[1]))
    assert "c3,c1,c2  db: restart unit db.service" in str(plan((changed,), lab.hosts)).replace("c1,c2,c3", "c3,c1,c2")
    seen: list[str] = []

    def observe(event: Event) -> None:
        if event.kind in ("change", "done") and event.host and event.stage == "db" and "file" not in event.text:
            seen.append(f"{event.host} {event.text}")

    apply((changed,), lab.hosts, observe, lab.journal)
    assert lab.calls() == [f"{name} restart db.service" for name in ("c3", "c1", "c2")]
    assert seen == [f"{name} {what}" for name in ("c3", "c1", "c2") for what in ("restart db.service", "healthy")]


def test_independent_members_restart_in_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    """Batches follow one canary. One at a time, 200 compute hosts would take hours."""
    parts = [HostPart(host=f"g{number}", resources=(), health=None, alone=True) for number in range(1, 31)]
    parts.insert(7, HostPart(host="c1", resources=(), health=None))
    monkeypatch.setattr(driver_module, "call", lambda *_, **__: {"failed": [], "did": {"a": "restart"}})
    fleet, batches = {part.host: part.host for part in parts}, []
    driver = driver_module.StageDriver(Stage(name="agent", after=(), parts=tuple(parts)), fleet, silent)
    guard = Guard(lambda _, hosts: batches.extend([hosts] if hosts else []) or [])
    changes = [Change(host, "agent", "unit", "a", "restart", "") for host in fleet]
    rollout.Rollout(driver, changes, Runner("apply", silent, guard=guard), fleet).run()
    assert batches[:3] == [["c1"], ["g1"], ["g2", "g3", "g4"]]
    assert [len(batch) for batch in batches[2:]] == [3] * 9 + [2]
    assert sorted(host for batch in batches for host in batch) == sorted(part.host for part in parts)


def test_a_removed_service_is_stopped_last(lab: Lab) -> None:
    ends = tuple(HostPart(host=name, resources=(Leftovers(),), health=None) for name in NAMES)
    last = Stage(name="leftovers", after=("api",), parts=ends)
    lab.apply(lab.stage("old"), lab.stage("api"), last)
    assert not lab.apply(lab.stage("old"), lab.stage("api"), last).changed
    lab.calls()
    changed = (lab.stage("api", content="changed\n"), last)
    lines = str(plan(changed, lab.hosts)).splitlines()
    assert "c1,c2,c3  leftovers: stop unit old.service" in lines
    lab.apply(*changed)
    calls = [call for call in lab.calls() if " disable " not in call]
    assert calls[:3] == [f"{name} restart api.service" for name in NAMES]
    assert sorted(calls[3:]) == [f"{name} stop old.service" for name in NAMES]
    assert plan(changed, lab.hosts).empty
    assert lab.apply(lab.stage("old"), *changed).changed, "the service can be added again"


def test_a_step_between_starts_and_restarts(lab: Lab) -> None:
    lab.apply(lab.stage("db"))
    lab.calls()
    lab.hosts["c3"].set_unit("db.service", active="inactive")
    lab.apply(replace(lab.stage("db", content="a = 2\n"), steps=(lab.step("db", "forget", "started"),)))
    assert lab.calls() == ["c3 start db.service", "c1 step forget", "c1 restart db.service", "c2 restart db.service"]


def with_restart_gate(lab: Lab, stage: Stage, must: bool) -> Stage:
    """The stage with a restart gate for each member, which c2 checks."""

    def spared(name: str) -> OkToStop:
        argv = ("test", "-e", str(lab.flag(f"spared-{name}")))
        return OkToStop(host="c2", check=Command(awaits="another copy", argv=argv), must=must)

    return replace(stage, parts=tuple(replace(part, ok_to_stop=spared(part.host)) for part in stage.parts))


@pytest.mark.parametrize("must", [False, True])
def test_a_restart_waits_for_its_gate(lab: Lab, monkeypatch: pytest.MonkeyPatch, must: bool) -> None:
    lab.apply(with_restart_gate(lab, lab.stage("db"), must))
    lab.calls()
    monkeypatch.setattr(driver_module, "RESTART_GATE_S", 3)
    for name in ("c1", "c3"):
        lab.flag(f"spared-{name}").touch()
    changed = with_restart_gate(lab, lab.stage("db", content="a = 2\n"), must)
    lab.apply(changed)
    # Drop the check's output: on a busy machine it may be a timeout.
    notes = [(event.host, event.text.rpartition(": ")[0]) for event in lab.events if event.kind == "note"]
    if not must:
        assert lab.calls() == [f"{name} restart db.service" for name in NAMES]
        assert notes == [("c2", "restarted without another copy")]
        return
    assert lab.calls() == ["c1 restart db.service"], "c3 is deferred too"
    assert notes == [("c2", "not restarted without another copy; the next nines apply retries")]
    lab.flag("spared-c2").touch()
    lab.apply(changed)
    assert lab.calls() == ["c2 restart db.service", "c3 restart db.service"]


def test_a_reload_ignores_the_restart_gate(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Certificates must be renewable while a controller is dead and no broker may restart."""

    def with_certificate(certificate: str) -> Stage:
        stage, file = lab.stage("db"), File(path="/etc/db.pem", content=certificate)
        unit = Unit(name="db.service", reads=("/etc/db.conf",), reload_reads=(file.path,))
        parts = (replace(part, resources=(part.resources[0], file, unit)) for part in stage.parts)
        return with_restart_gate(lab, replace(stage, parts=tuple(parts)), must=True)

    lab.apply(with_certificate("old"))
    lab.calls()
    monkeypatch.setattr(driver_module, "RESTART_GATE_S", 0.3)
    lab.apply(with_certificate("new"))
    assert lab.calls() == [f"{name} reload db.service" for name in NAMES]


def test_no_member_is_touched_while_another_is_not_healthy(lab: Lab) -> None:
    lab.apply(lab.stage("db"))
    lab.calls()
    # c2 is up to date but unhealthy; c1 and c3 are stale and healthy.
    lab.flag("sick-db.service-c2").touch()
    changed = lab.stage("db", content="a = 2\n", bound=1)
    new = changed.parts[1].resources[0]
    assert isinstance(new, File)
    old = lab.stage("db", bound=1)
    mixed = replace(old, parts=(changed.parts[0], old.parts[1], changed.parts[2]))
    with pytest.raises(WaitError, match=r"^c2: .* 1 s .* db\.service to serve \(db\); last seen: active$") as caught:
        lab.apply(mixed)
    assert caught.value.code == "DEPLOY-UNHEALTHY"
    assert lab.calls() == []
    lab.flag("sick-db.service-c2").unlink()
    lab.apply(mixed)
    assert lab.calls() == ["c1 restart db.service", "c3 restart db.service"]


def test_dependents_of_a_restarted_service_are_rechecked_and_awaited_only_if_unhealthy(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    def stages(content: str) -> tuple[Stage, ...]:
        api = replace(lab.stage("api", after=("db",), bound=1), steps=(lab.step("api", "schema"),))
        return lab.stage("db", content=content), api, lab.stage("page", after=("api", "db"))

    lab.apply(*stages("a = 1\n"))
    requests: list[str] = []

    def call(host: LocalHost, request: dict[str, Any], **options: Any) -> object:
        requests.append(f"{host.name} {request['op']}")
        return call_here(host, request, **options)

    for module in (apply_module, gather_module, driver_module):
        monkeypatch.setattr(module, "call", call)
    lab.apply(*stages("a = 2\n"))
    # With digests, with the content since a file differs, and after db has restarted.
    assert sorted(each for each in requests if "look" in each) == sorted(f"{name} look" for name in NAMES * 3)
    assert not [each for each in requests if "run" in each], "the look included the step's check"
    requests.clear()
    lab.apply(*stages("a = 2\n"))
    assert sorted(requests) == [f"{name} look" for name in NAMES]

    def break_api(event: Event) -> None:
        if event.kind == "change" and event.text == "restart db.service":
            lab.flag("sick-api.service-c2").touch()

    with pytest.raises(WaitError, match=r"^c2: .* api\.service to serve") as caught:
        apply(stages("a = 3\n"), lab.hosts, break_api, lab.journal)
    assert caught.value.code == "DEPLOY-UNHEALTHY"


def test_a_member_that_does_not_come_back_stops_the_rolling_restart(lab: Lab) -> None:
    lab.apply(lab.stage("db"))
    lab.calls()

    def break_c1(event: Event) -> None:
        if event.kind == "change" and event.text == "restart db.service":
            lab.flag(f"sick-db.service-{event.host}").touch()

    bad = lab.stage("db", content="a = bad\n", bound=1)
    with pytest.raises(WaitError, match=r"^c1: .* db\.service to serve") as caught:
        apply((bad,), lab.hosts, break_c1, lab.journal)
    assert caught.value.code == "DEPLOY-UNHEALTHY"
    assert lab.calls() == ["c1 restart db.service"]
    # With the corrected file, the broken member restarts first.
    lab.flag("sick-db.service-c1").unlink()
    lab.apply(lab.stage("db", content="a = 3\n", bound=1))
    assert lab.calls() == [f"{name} restart db.service" for name in NAMES]


def test_unhealthy_stale_members_restart_first(lab: Lab) -> None:
    lab.apply(lab.stage("db"))
    lab.calls()
    for name in ("c2", "c3"):
        lab.flag(f"sick-db.service-{name}").touch()

    def restarted(event: Event) -> None:
        if event.kind == "change" and event.text == "restart db.service":
            lab.flag(f"sick-db.service-{event.host}").unlink(missing_ok=True)

    apply((lab.stage("db", content="mended\n", bound=1),), lab.hosts, restarted, lab.journal)
    assert lab.calls() == [f"{name} restart db.service" for name in ("c2", "c3", "c1")]


def test_all_members_restart_together_if_none_is_healthy(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """A database member restarted alone would wait in vain for its peers, and clients are already down."""
    monkeypatch.setattr(rollout, "DOWN_S", 0.5)
    lab.apply(lab.stage("db"))
    lab.calls()
    for name in NAMES:
        lab.flag(f"sick-db.service-{name}").touch()
    restarted: set[str | None] = set()

    def recover_once_all_restarted(event: Event) -> None:
        if event.kind == "change" and event.text == "restart db.service":
            restarted.add(event.host)
        if restarted == {*NAMES}:
            for name in NAMES:
                lab.flag(f"sick-db.service-{name}").unlink(missing_ok=True)

    # The apply must not wait out this ten-hour timeout.
    fixed = lab.stage("db", content="mended\n", bound=36000)
    apply((fixed,), lab.hosts, recover_once_all_restarted, lab.journal)
    assert sorted(lab.calls()) == [f"{name} restart db.service" for name in NAMES]


def test_members_whose_check_fails_only_with_the_new_files_restart_one_at_a_time(lab: Lab) -> None:
    lab.apply(lab.stage("db"))
    seen = []

    def fail_until_restarted(event: Event) -> None:
        sick = lab.flag(f"sick-db.service-{event.host}")
        if event.text == "update file /etc/db.conf":
            sick.touch()
        elif event.text in ("restart db.service", "healthy"):
            sick.unlink(missing_ok=True)
            seen.append((event.host, event.text))

    apply((lab.stage("db", content="new\n", bound=1),), lab.hosts, fail_until_restarted, lab.journal)
    assert seen == [(name, text) for name in NAMES for text in ("restart db.service", "healthy")]


def test_a_failed_start_names_host_unit_and_journal(lab: Lab) -> None:
    lab.hosts["c2"].set_unit("db.service", fails=True)
    with pytest.raises(HostError) as caught:
        lab.apply(lab.stage("db"))
    assert caught.value.code == "UNIT-FAILED"
    assert caught.value.message.startswith("c2: db: cannot start db.service: Job for db.service failed.\n  line c of")
    assert "line j of db.service" in caught.value.message
    assert sorted(lab.calls()) == [f"{name} start db.service" for name in NAMES]
    assert not [event for event in lab.events if event.kind == "done" and event.host is None and event.stage == "db"]


def test_a_step_that_fails_or_has_no_effect(lab: Lab) -> None:
    done = Command(awaits="the table to be there", argv=("sh", "-c", "echo no table; false"))
    run = Command(awaits="", argv=("sh", "-c", "echo access denied >&2; exit 2"))
    failing = Step(name="make the table", host="c2", done=done, run=run, timeout=0.3, retry_delays=())
    with pytest.raises(HostError, match=r"^c2: db: make the table: exit 2: access denied$") as failed:
        lab.apply(replace(lab.stage("db"), steps=(failing,)))
    assert failed.value.code == "STEP-FAILED"
    idle = replace(failing, run=Command(awaits="", argv=("true",)))
    with pytest.raises(WaitError, match=r" 0\.3 s .* the table to be there; last seen: no table$") as incomplete:
        lab.apply(replace(lab.stage("db"), steps=(idle,)))
    assert incomplete.value.code == "STEP-INCOMPLETE"


def test_a_step_that_fails_is_tried_again(lab: Lab, tmp_path: Path) -> None:
    """Succeeds at the third attempt, and reports each failure."""
    tries = tmp_path / "tries"
    done = Command(awaits="the table", argv=("sh", "-c", f"test $(wc -l < {tries}) = 3"))
    run = Command(
        awaits="", argv=("sh", "-c", f"echo >> {tries}; test $(wc -l < {tries}) = 3 || {{ echo lost; exit 1; }}")
    )
    step = Step(name="make the table", host="c2", done=done, run=run, timeout=0.3, retry_delays=(0, 0))
    outcome = lab.apply(replace(lab.stage("db"), steps=(step,)))
    assert outcome.steps == (("c2", "make the table"),)
    notes = [event.text for event in lab.events if event.kind == "note"]
    assert notes == ["make the table: exit 1: lost; retrying in 0 s"] * 2

    tries.write_text("\n" * 3)
    endless = replace(step, done=replace(done, argv=("false",)), run=replace(run, argv=("sleep", "60"), timeout=0.5))
    with pytest.raises(HostError, match=r"^c2: db: make the table: .* 0\.5 s$") as caught:
        lab.apply(replace(lab.stage("db"), steps=(endless,)))
    assert caught.value.code == "STEP-TIMEOUT"
    assert len(notes) == len([event for event in lab.events if event.kind == "note"])


def test_an_unreachable_host_is_reported_before_anything_is_written(lab: Lab) -> None:
    lab.hosts["c3"] = replace(lab.hosts["c3"], doubles=NOWHERE)
    with pytest.raises(HostError) as caught:
        lab.apply(lab.stage("db"))
    assert (caught.value.code, caught.value.hosts) == ("HOST-UNREACHABLE", ("c3",))
    assert not lab.hosts["c1"].path("/etc/db.conf").exists()


def test_invalid_stage_order(lab: Lab) -> None:
    with pytest.raises(NinesError, match=r"a -> b -> a|b -> a -> b") as cycle:
        lab.apply(lab.stage("a", after=("b",)), lab.stage("b", after=("a",)))
    with pytest.raises(NinesError, match=r"^a .* b, .*not deployed") as missing:
        lab.apply(lab.stage("a", after=("b",)))
    assert cycle.value.code == missing.value.code == "STAGE-ORDER-INVALID"


def test_the_journal_is_one_object_a_line_and_has_no_secrets(lab: Lab) -> None:
    lab.journal.write_text('{"torn')
    stage = lab.stage("db")
    secret = File(path="/etc/key", content="hunter2\n", mode=0o400, secret=True)
    stage = replace(stage, parts=tuple(replace(part, resources=(*part.resources, secret)) for part in stage.parts))
    assert "hunter2" not in str(plan((stage,), lab.hosts)) + json.dumps(plan((stage,), lab.hosts).as_json())
    lab.apply(stage)
    text = lab.journal.read_text()
    assert "hunter2" not in text
    assert "hunter2" not in str(lab.events)
    torn, *lines = text.splitlines()
    assert torn == '{"torn'
    parsed = [json.loads(line) for line in lines]
    assert parsed[0]["kind"] == "start"
    assert parsed[-1]["text"] == "done"
    assert len(parsed) == len(lab.events)
    assert {line["host"] for line in parsed} == {None, *NAMES}


def test_apply_killed_while_it_starts_and_while_it_restarts_then_repeated(piped: Lab) -> None:
    """SIGKILL ends the operator's process, and its agents may keep running. The next apply finishes the work."""
    program = """
        import sys
        sys.path.insert(0, sys.argv[1])
        import pathlib, test_apply, deploy_support
        folder, doubles = pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[3])
        lab = test_apply.Lab(lambda n: deploy_support.LocalHost(n, folder / n, doubles), folder)
        lab.apply(*test_apply.killable(lab, sys.argv[4]))
    """
    lab = piped
    doubles = lab.hosts["c1"].doubles
    moments = ("c1 start db.service", "c2 restart db.service")
    for round_, moment in enumerate(moments):
        content = f"round = {round_}\n"
        argv = [sys.executable, "-c", textwrap.dedent(program), str(Path(__file__).parent), str(lab.folder)]
        for log in (lab.journal, lab.folder / "calls"):
            log.unlink(missing_ok=True)
        with subprocess.Popen([*argv, str(doubles), content]) as process:
            bound = time.monotonic() + 120
            while not any(
                log.exists() and moment in log.read_text().replace("systemctl ", "")
                for log in (lab.journal, lab.folder / "calls")
            ):
                assert process.poll() is None, "the apply finished before it could be killed"
                assert time.monotonic() < bound
                time.sleep(0.01)
            os.kill(process.pid, signal.SIGKILL)
        stages = killable(lab, content)
        lab.apply(*stages)
        assert plan(stages, lab.hosts).empty
        for host in lab.hosts.values():
            assert host.path("/etc/db.conf").read_text() == content
            assert not list(host.root.rglob(".*.nines"))
    assert lab.flag("schema").exists()


def killable(lab: Lab, content: str) -> tuple[Stage, ...]:
    database = replace(lab.stage("db", content=content), steps=(lab.step("db", "schema"),))
    return database, lab.stage("api", after=("db",), content=content)


def test_a_wait_emits_progress(lab: Lab) -> None:
    flag = lab.flag("sick-db.service-c2")
    flag.touch()
    waits: list[Event] = []

    def observe(event: Event) -> None:
        if event.kind == "wait":
            waits.append(event)
            flag.unlink(missing_ok=True)

    apply((lab.stage("db"),), lab.hosts, observe, lab.journal)
    assert (waits[0].host, waits[0].stage) == ("c2", "db")
    assert waits[0].text == "db.service to serve; last seen: active"


def test_an_observer_is_never_called_from_two_threads_at_once(lab: Lab) -> None:
    busy = threading.Lock()

    def observe(event: Event) -> None:
        assert busy.acquire(blocking=False)
        time.sleep(0.001)
        busy.release()

    apply((lab.stage("db"), lab.stage("api")), lab.hosts, observe, lab.journal)
    apply((lab.stage("db"), lab.stage("api")), lab.hosts, silent, lab.journal)
