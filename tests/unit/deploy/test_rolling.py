"""The rolling runner under an apply on three hosts: handovers, exclusive restarts, the guard and the checkpoint."""

import json
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from test_apply import NAMES, lab, piped  # noqa: F401 - fixtures

from fournines.deploy.apply import apply
from fournines.deploy.plan import plan
from fournines.deploy.rolling import guard
from fournines.deploy.rolling.checkpoint import PATH, Checkpoint
from fournines.deploy.rolling.phase import Phase, SkipHost
from fournines.deploy.rolling.runner import Runner
from fournines.errors import NinesError
from fournines.events import silent
from fournines.model.resources import File, Unit
from fournines.model.steps import Command, Disruption, HostPart, Stage, Step


class KilledError(BaseException):
    pass


class Dead:
    name = "c1"

    def argv(self, command):
        return ["false"]


@pytest.fixture
def built(lab, monkeypatch):  # noqa: F811
    monkeypatch.setattr(guard, "SETTLE_S", 0)
    lab.apply(lab.stage("db"), lab.stage("api"))
    lab.calls()
    return lab


def changed(built, name, *, exclusive=False, also="true", bound=20):
    """The stage with a new configuration, and a handover that also runs a command."""

    def disruption(host):
        flag = built.flag(f"away-{name}-{host}")

        def step(what, done, run):
            run = Command(awaits="", argv=("sh", "-c", f"echo {host} {what} {name} >>{built.flag('calls')}; {run}"))
            return (
                Step(name=what, host=host, done=Command(awaits="", argv=("test", *done)), run=run, retry_delays=()),
            )

        before = step("leave", ("-e", str(flag)), f"{also} && touch {flag}")
        after = step("join", ("!", "-e", str(flag)), f"rm {flag}")
        return Disruption(units=(f"{name}.*",), impact="writes pause", exclusive=exclusive, before=before, after=after)

    stage = built.stage(name, content="new\n", bound=bound)
    return replace(stage, parts=tuple(replace(it, disruptions=(disruption(it.host),)) for it in stage.parts))


def rolled(built, *stages, observer=silent, problems=list, accepted=()):
    """An apply from a new process."""
    runner = Runner("apply", silent, Checkpoint(built.hosts, NAMES), guard.Guard(lambda *_: problems(), accepted))
    apply(stages, built.hosts, observer, built.journal, runner=runner)
    runner.finish()


def turn(host, name):
    return [f"{host} leave {name}", f"{host} restart {name}.service", f"{host} join {name}"]


def test_an_exclusive_restart_with_its_handover_overlaps_no_other(built):
    rolled(built, changed(built, "db", exclusive=True), changed(built, "api"))
    calls = built.calls()
    turns = [calls[at : at + 3] for at in range(0, len(calls), 3)]
    assert sorted(turns) == sorted(turn(host, name) for host in NAMES for name in ("db", "api"))


def test_a_peer_that_fails_during_the_handover_prevents_the_restart(built):
    with pytest.raises(NinesError, match=r"^c3: timed out"):
        rolled(built, changed(built, "db", also=f"touch {built.flag('sick-db.service-c3')}", bound=1))
    assert built.calls() == ["c1 leave db", "c1 join db"]


def test_a_failed_handover_prevents_the_restart(built):
    with pytest.raises(NinesError, match="leave: exit 1"):
        rolled(built, changed(built, "db", also="false"))
    assert built.calls() == ["c1 leave db"]


@pytest.mark.parametrize(("host", "rest"), [("c2", turn("c3", "db")), ("c3", [])])
def test_the_next_apply_first_undoes_the_handover_of_a_killed_one(built, host, rest):
    def kill(event):
        if (event.host, event.text) == (host, "restart db.service"):
            raise KilledError

    with pytest.raises(KilledError):
        rolled(built, changed(built, "db"), observer=kill)
    assert built.calls()[-1] == f"{host} restart db.service"
    rolled(built, changed(built, "db"))
    assert built.calls() == [f"{host} join db", *rest]


def test_a_new_problem_stops_every_run_until_it_is_accepted(built):
    found = [guard.Problem("DB", "slow", "c3", "c3 is slow")]

    def damage(event):
        if event.text == "restart db.service":
            found.append(guard.Problem("DB", "slow", event.host, "another is slow"))

    for expected in (turn("c1", "db"), []):
        with pytest.raises(NinesError, match=r"^stopped after db on c1: another is slow$") as caught:
            rolled(built, changed(built, "db"), observer=damage, problems=lambda: found)
        assert caught.value.remedy.endswith("--accept DB:slow")
        assert built.calls() == expected
    rolled(built, changed(built, "db"), problems=lambda: found, accepted=["DB:slow"])
    assert built.calls() == [*turn("c2", "db"), *turn("c3", "db")]
    assert Checkpoint(built.hosts, NAMES).section("apply") == {}


def test_a_step_is_checked_again_once_its_files_have_changed(built):
    path, flag = built.hosts["c1"].path("/etc/check"), built.flag("done")

    def stage(check):
        done, run = Command(awaits="", argv=("sh", str(path))), Command(awaits="", argv=("touch", str(flag)))
        part = HostPart(host="c1", resources=(File(path="/etc/check", content=check),), health=None)
        return Stage(name="a", after=(), parts=(part,), steps=(Step(name="s", host="c1", done=done, run=run),))

    assert built.apply(stage("true")).steps == ()
    assert built.apply(stage(f"test -e {flag}")).steps == (("c1", "s"),)


def test_a_reload_interrupts_only_a_daemon_that_it_replaces():
    units = (Unit(name="replaced", reload_interrupts=True), Unit(name="proxy", managed=True), Unit(name="api"))
    part = HostPart(host="c1", resources=units, health=None)
    assert part.interrupted({"replaced": "reload", "proxy": "reload", "api": "restart"}) == ("replaced", "api")


def test_the_plan_states_the_impact(built):
    found = plan((changed(built, "db"), built.stage("api", content="new\n")), built.hosts)
    assert str(found).splitlines()[-7:-1] == [
        "Restarts:",
        "  db on c1, c2, c3",
        "    first: leave",
        "    impact: writes pause",
        "  api on c1, c2, c3",
        "    impact: none",
    ]
    assert [each["effects"] for each in json.loads(json.dumps(found.as_json()))["impact"]] == [["writes pause"], []]


def test_the_newest_checkpoint_wins_and_an_unreadable_one_is_not_empty(make_host):
    hosts = {name: make_host(name) for name in NAMES}
    Checkpoint(hosts, NAMES).put("update", "active", ["c1"])
    Checkpoint({**hosts, "c1": Dead()}, NAMES).put("update", "active", ["c2"])
    assert Checkpoint(hosts, NAMES).section("update") == {"active": ["c2"]}
    with pytest.raises(NinesError):
        Checkpoint({"c1": Dead()}, ["c1"]).section("update")
    hosts["c2"].put(PATH, "{")
    with pytest.raises(NinesError, match=r"^c2: .* is damaged"):
        Checkpoint(hosts, NAMES).section("update")


@given(st.integers(1, 3), st.sets(st.sampled_from("abcdef")), st.lists(st.integers(0, 12), max_size=4))
def test_killed_runs_drain_one_batch_at_a_time_and_finish_every_host(size, stuck, kills):
    checkpoint, drained, worked, left = Checkpoint(), set(), set(), 0

    def tick():
        nonlocal left
        left -= 1
        if left < 0:
            raise KilledError

    class Drain:
        def drain(self, host, batch):
            drained.add(host)
            assert len(drained) <= (size if worked else 1)
            tick()
            if host in stuck:
                raise SkipHost("a GPU")
            return True

        def undrain(self, host):
            tick()
            drained.discard(host)

    def work(host):
        assert host in drained
        tick()
        worked.add(host)

    hosts = [*"abcdef"]
    phase = Phase(name="p", hosts=hosts, work=work, drain=Drain(), batchable=hosts, batch_size=size)
    for left in (*kills, 1000):  # noqa: B007
        try:
            skipped = Runner("test", silent, checkpoint).run(phase)
        except KilledError:
            skipped = None
    assert (drained, worked, skipped) == (set(), {*hosts} - stuck, dict.fromkeys(stuck, ("a GPU",)))
