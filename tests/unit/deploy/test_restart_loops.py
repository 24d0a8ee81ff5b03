"""A unit in a restart loop is never healthy, and a timeout names the host where it loops."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from deploy_support import call_here, execute_doubles

from fournines.deploy import apply as apply_module
from fournines.deploy import driver as driver_module
from fournines.deploy import gather as gather_module
from fournines.deploy import inspect as inspect_module
from fournines.deploy.agent import programs, restarts
from fournines.deploy.agent.diagnose import meaningful
from fournines.deploy.agent.restarts import Run, looping, runs_of
from fournines.deploy.apply import apply
from fournines.deploy.plan import plan
from fournines.errors import HostError, WaitError
from fournines.events import silent
from fournines.model import load
from fournines.model.resources import Unit
from fournines.model.steps import Command, HostPart, Stage, Step
from fournines.services import catalogue

UNIT = "nova-compute.service"
TRUE, FALSE = (Command(awaits="it", argv=(word,)) for word in ("true", "false"))
DENIED = "ERROR oslo_service.service libvirt.libvirtError: authentication failed: access denied by policy"


def one_round(second):
    logged = [
        "INFO nova.service [-] Starting compute node (version 31.0.0)",
        "ERROR oslo_service.service Traceback (most recent call last):",
        *['ERROR oslo_service.service   File "/usr/lib/python3/dist-packages/nova/exception_wrapper.py", line 63'] * 70,
        DENIED,
        "ERROR oslo_service.service ",
    ]
    return [
        f"Started {UNIT} - nova-compute.",
        *(f"2026-01-05 10:00:{second:02}.123 {second}77 {line}" for line in logged),
        f"{UNIT}: Deactivated successfully.",
        f"{UNIT}: Scheduled restart job, restart counter is at {second}.",
    ]


def entries(*lifetimes, result="exit-code", status=("exited", "1")):
    found, now = [], 100.0
    for seconds in lifetimes:
        found.append({"MESSAGE_ID": restarts.STARTED, "__MONOTONIC_TIMESTAMP": str(int(now * 1e6))})
        end = {"__MONOTONIC_TIMESTAMP": str(int((now + seconds) * 1e6))}
        found.append({"MESSAGE_ID": restarts.EXITED, "EXIT_CODE": status[0], "EXIT_STATUS": status[1], **end})
        found.append({"MESSAGE_ID": restarts.FAILED, "UNIT_RESULT": result, **end})
        now += seconds + 30
    return found


def loop(host, unit=UNIT, uptime=3):
    host.set_unit(unit, active="active", restarts=4, uptime=uptime)
    host.put(f"/entries/{unit}", "\n".join(map(json.dumps, entries(8, 8, 8, 8))))
    host.put(f"/journal/{unit}", "\n".join(line for second in (1, 2, 3) for line in one_round(second)))


def crashed(*lifetimes):
    return [Run(seconds, False) for seconds in lifetimes]


def killed(*lifetimes):
    return [Run(seconds, True) for seconds in lifetimes]


@pytest.mark.parametrize(
    ("runs", "uptime", "expected"),
    [
        (crashed(8), 7, True),
        (crashed(8, 12, 7), 13, True),
        (crashed(50, 55), 54, True),
        (crashed(200, 190, 210), 205, True),
        (killed(5, 5, 5), 4, True),
        pytest.param(crashed(0, 0, 0), 0, True, id="never gets through its start"),
        pytest.param(crashed(0, 0, 0), 0.1, False, id="started at last"),
        pytest.param(crashed(4, 5, 4, 6), 12, False, id="a slow boot is over"),
        pytest.param(crashed(86400), 0.1, False, id="one crash"),
        pytest.param(killed(5), 0.1, False, id="a drill"),
        pytest.param(killed(90, 80, 100, 70), 0.1, False, id="a campaign"),
        pytest.param([*crashed(4, 4, 4), *killed(600)], 0.1, False, id="a drill long after a slow boot"),
    ],
)
def test_loop_detection(runs, uptime, expected):
    assert looping(runs, uptime) == expected


def test_runs_in_the_journal():
    assert runs_of(entries(8, 3)) == crashed(8, 3)
    assert runs_of(entries(8, result="signal", status=("killed", "9"))) == killed(8)
    assert runs_of(entries(8, result="oom-kill", status=("killed", "9"))) == crashed(8)
    assert runs_of(entries(8)[1:]) == crashed(0)


def test_the_cause_is_found_among_tracebacks():
    assert meaningful(line for second in (1, 2, 3) for line in one_round(second)) == [DENIED]
    silent_daemon = ["listening", "x.service: Main process exited, code=dumped, status=11/SEGV"]
    assert meaningful(silent_daemon) == silent_daemon


@pytest.fixture
def hosts(make_host, monkeypatch):
    monkeypatch.setattr(programs, "execute", execute_doubles)
    for module in (apply_module, gather_module, driver_module):
        monkeypatch.setattr(module, "call", call_here)
    return {name: make_host(name) for name in ("c1", "g1", "g2")}


def stage(name="nova-compute", health=TRUE, disks=(), **more):
    resources = (Unit(name=f"{name}.service", disks=disks),)
    parts = tuple(HostPart(host=host, resources=resources, health=health) for host in ("g1", "g2"))
    return Stage(name=name, parts=parts, **{"after": (), "timeout": 0.2, **more})


def test_active_for_seconds_of_each_round_is_not_healthy(hosts, tmp_path):
    apply((stage(),), hosts, silent, tmp_path / "log")
    loop(hosts["g2"])
    health = plan((stage(),), hosts).health
    assert [health[name]["nova-compute"].ok for name in ("g1", "g2")] == [True, False]
    with pytest.raises(WaitError) as caught:
        apply((stage(),), hosts, silent, tmp_path / "log")
    assert caught.value.code == "UNIT-RESTART-LOOP"
    assert caught.value.message.startswith(f"g2: nova-compute: {UNIT} ")
    assert "NRestarts=4," in caught.value.message
    assert caught.value.message.splitlines()[1] == f"  {DENIED}"
    loop(hosts["g2"], uptime=20)
    assert plan((stage(),), hosts).healthy


def test_without_a_journal_the_counter_decides(hosts, tmp_path):
    apply((stage(),), hosts, silent, tmp_path / "log")
    hosts["g1"].set_unit(UNIT, restarts=1, uptime=2)
    assert plan((stage(),), hosts).healthy
    hosts["g1"].set_unit(UNIT, restarts=9, uptime=2)
    assert not plan((stage(),), hosts).healthy


def test_a_loop_is_ignored_if_the_units_disk_is_dead(hosts, tmp_path):
    disk = tmp_path / "disk"
    stages = (stage(disks=(str(disk),)),)
    loop(hosts["g1"])
    assert plan(stages, hosts).healthy
    disk.write_text("data")
    assert not plan(stages, hosts).healthy


def begins_to_loop(host, name):
    """An observer: the unit passes its health check in its first run, then crashes."""

    def observer(event):
        if (event.stage, event.host, event.text) == (name, host.name, "healthy"):
            loop(host, f"{name}.service")

    return observer


def test_a_step_that_times_out_names_the_host_that_loops(hosts, tmp_path):
    step = Step(name="map the hosts", host="c1", done=FALSE, run=Command(awaits="", argv=("sleep", "9"), timeout=0.1))
    with pytest.raises(HostError) as caught:
        apply((stage(steps=(step,)),), hosts, begins_to_loop(hosts["g2"], "nova-compute"), tmp_path / "log")
    assert (caught.value.code, caught.value.hosts) == ("UNIT-RESTART-LOOP", ("g2",))
    assert DENIED in caught.value.message
    assert "c1: nova-compute: map the hosts: timed out after 0.1 s" in caught.value.message
    assert "nines logs g2 nova-compute" in caught.value.remedy


def test_a_health_timeout_names_the_failing_dependency(hosts, tmp_path):
    api = Stage(name="api", after=("db",), parts=(HostPart(host="c1", resources=(), health=FALSE),), timeout=0.1)
    with pytest.raises(WaitError, match=r"^g1: db: db\.service ") as caught:
        apply((stage("db"), api), hosts, begins_to_loop(hosts["g1"], "db"), tmp_path / "log")
    assert caught.value.code == "UNIT-RESTART-LOOP"
    assert "nines logs g1 db" in caught.value.remedy


def test_a_loop_that_begins_after_the_health_check_fails_the_apply(hosts, tmp_path):
    with pytest.raises(WaitError, match=r"^g1: nova-compute: ") as caught:
        apply((stage(),), hosts, begins_to_loop(hosts["g1"], "nova-compute"), tmp_path / "log")
    assert caught.value.code == "UNIT-RESTART-LOOP"


@pytest.mark.parametrize(("name", "unit"), [("nova-compute", UNIT), ("ceph", "ceph-mon@c1.service")])
def test_status_sees_a_loop(name, unit, host, monkeypatch):
    cloud = load(Path(__file__).parents[3] / "clouds/lab.yaml", catalogue())
    cloud = replace(cloud, services={name: cloud.services[name]})
    member = cloud.services[name].hosts[0].name
    monkeypatch.setattr(type(catalogue()[name]), "health", lambda *_: TRUE)
    host.set_unit(unit, active="active")
    assert inspect_module.check_health(cloud, {member: host}, [member])[member].healthy
    loop(host, unit, uptime=0.5)
    assert not inspect_module.check_health(cloud, {member: host}, [member])[member].healthy
