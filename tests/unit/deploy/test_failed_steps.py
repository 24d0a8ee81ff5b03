"""A failed step shows its program's output, and no secret reaches the error, the events, the journal or JSON."""

import json
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

import pytest

from fournines.deploy.apply import apply
from fournines.deploy.plan import plan
from fournines.deploy.stages import stages as all_stages
from fournines.errors import HostError
from fournines.hosts import run
from fournines.hosts.fleet import fleet
from fournines.model import load
from fournines.model.steps import Command, Stage, Step
from fournines.services import catalogue
from fournines.state import State, Vault

ERANGE = "Error ERANGE: pg_num 32 size 3 would mean 864 total pgs"


def test_a_failed_secret_step(host, tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    (tmp_path / "bmc").write_text("calvin\n")
    cloud = load(Path(__file__).parents[3] / "clouds/metal-example.yaml", catalogue())
    first = cloud.hosts[0]
    cloud = replace(cloud, hosts=(replace(first, bmc=replace(first.bmc, password_file=str(tmp_path / "bmc"))),))
    state = State(cloud.name)
    # Connects to nothing, but registers the cloud's secrets for masking.
    fleet(cloud, state)
    password = state.vault().password("database nova")
    argv = ("sh", "-c", f'echo "{ERANGE}: $(cat)" >&2; exit 34')
    command = Command(awaits="the pool", argv=argv, stdin=f"{password} and calvin", secret=True)
    step = Step(name="make pools", host="c1", done=command, run=command, retry_delays=(0,))
    stages = (Stage(name="ceph", after=(), parts=(), steps=(step,)),)
    events = []
    with pytest.raises(HostError) as caught:
        apply(stages, {"c1": host}, events.append, tmp_path / "journal")
    assert caught.value.code == "STEP-FAILED"
    assert caught.value.message == f"c1: ceph: make pools: exit 34: {ERANGE}: *** and ***"
    with pytest.raises(HostError) as ran:
        run(host, argv, stdin=command.stdin)
    planned = json.dumps(plan(stages, {"c1": host}).as_json())
    for shown in (str(events), (tmp_path / "journal").read_text(), planned, ran.value.message):
        assert f"{ERANGE}: *** and ***" in shown
        assert password not in shown
        assert "calvin" not in shown


def test_a_step_whose_check_is_slower_than_its_timeout_completes(host, tmp_path):
    done = Command(awaits="the zone", argv=("sh", "-c", f"sleep 0.3; test -e {tmp_path}/zone"), timeout=0.2)
    run = Command(awaits="", argv=("touch", f"{tmp_path}/zone"))
    stages = (Stage(name="rgw", after=(), parts=(), steps=(Step(name="make", host="c1", done=done, run=run),)),)
    assert apply(stages, {"c1": host}, lambda _: None, tmp_path / "journal").steps == (("c1", "make"),)


def test_steps_wait_as_long_as_a_daemon_may_take_to_start(tmp_path):
    cloud = load(Path(__file__).parents[3] / "clouds/lab.yaml", catalogue())
    bounds = {step.name: step.timeout for stage in all_stages(cloud, Vault(tmp_path)) for step in stage.steps}
    assert bounds["create the RGW zone"] == cloud.timers.member_start > 60
    assert bounds["load the firewall"] == 5


@pytest.mark.parametrize("recovers", [True, False])
def test_a_step_that_fails_beside_another_stage_is_retried_alone(host, tmp_path, recovers):
    def stage(name, script, after=()):
        done = Command(awaits=name, argv=("test", "-e", str(tmp_path / name)))
        run = Command(awaits="", argv=("sh", "-ec", f"cd {tmp_path}; {script}; touch {name}"))
        return Stage(
            name=name, after=after, parts=(), steps=(Step(name=name, host="c1", done=done, run=run, retry_delays=(0,)),)
        )

    def observer(event):
        if (event.kind, event.stage) == ("fail", "types"):
            (tmp_path / "failed").touch()

    stages = (
        stage("busy", "until test -e failed; do sleep 0.05; done; sleep 1"),
        stage("types", f"echo >>tries; test -e busy; {str(recovers).lower()}"),
        stage("last", "true", after=("busy", "types")),
    )
    with nullcontext() if recovers else pytest.raises(HostError, match="types: exit 1"):
        apply(stages, {"c1": host}, observer, tmp_path / "journal")
    assert (tmp_path / "tries").read_text().count("\n") == (3 if recovers else 4)
    assert (tmp_path / "last").exists() == recovers
