"""`plan` and `apply` report every problem at once; NTP servers and BMCs only warn once a host is deployed."""

from dataclasses import replace
from pathlib import Path

import pytest
from deploy_support import NOWHERE, call_here, execute_doubles

from fournines.deploy import apply as apply_module
from fournines.deploy import driver as driver_module
from fournines.deploy import gather as gather_module
from fournines.deploy.agent import programs
from fournines.deploy.apply import apply
from fournines.deploy.plan import plan
from fournines.deploy.preflight import bmc_checks
from fournines.errors import HostError, WaitError
from fournines.events import silent
from fournines.hosts.fleet import fleet
from fournines.model import load
from fournines.model.resources import File, Identity, Package, Unit
from fournines.model.steps import Command, HostPart, PreflightCheck, Stage, Step
from fournines.services import catalogue
from fournines.state import State

UNSYNCHRONIZED = PreflightCheck(
    host="c2", found=Command(awaits="", argv=("echo", "no time")), remedy="ntp", advisory=True
)


@pytest.fixture
def hosts(make_host, monkeypatch):
    monkeypatch.setattr(programs, "execute", execute_doubles)
    for module in (apply_module, gather_module, driver_module):
        monkeypatch.setattr(module, "call", call_here)
    made = {name: make_host(name) for name in ("c1", "c2", "c3")}
    for name, host in made.items():
        host.put("/proc/sys/kernel/hostname", name)
    return made


def stages(content="a", **more):
    own = (Package(name="db"), File(path="/etc/db", content=content), Unit(name="db.service"))
    parts = (
        HostPart(host=it, resources=(Identity(name=it, addresses=()), *own), health=None) for it in ("c1", "c2", "c3")
    )
    return (Stage(name="db", after=(), parts=tuple(parts), **more),)


def read_only():
    raise HostError("c1", "its BMC account is read-only", "give it the role Operator", code="FROM-THE-BMC")


def test_all_problems_are_reported_together_and_nothing_is_installed(hosts, tmp_path):
    hosts["c1"].put("/proc/sys/kernel/hostname", "debian")
    hosts["c3"] = replace(hosts["c3"], doubles=NOWHERE)
    kvm = PreflightCheck(host="c2", found=Command(awaits="", argv=("echo", "c2 has no KVM")), remedy="enable VT-x")
    wanted = stages(preflight_checks=(kvm, UNSYNCHRONIZED))
    with pytest.raises(HostError) as planned:
        plan(wanted, hosts, {"c1": read_only})
    with pytest.raises(HostError) as applied:
        apply(wanted, hosts, silent, tmp_path / "log", {"c1": read_only})
    assert planned.value.message == applied.value.message
    assert [(each.code, each.message) for each in planned.value.failures] == [
        ("HOST-UNREACHABLE", "c3: no response"),
        ("PREFLIGHT-HOSTNAME", "c1: host name is debian, not c1"),
        ("PREFLIGHT-BLOCKED", "db: c2 has no KVM"),
        ("FROM-THE-BMC", "c1: its BMC account is read-only"),
        ("PREFLIGHT-BLOCKED", "c2: no time"),
    ]
    for remedy in ("hostnamectl hostname c1", "enable VT-x", "role Operator", "to do: ntp"):
        assert remedy in planned.value.message
    assert not any(host.calls() or host.path("/etc/db").exists() for host in hosts.values())


def test_an_obstacle_of_the_base_stage_is_an_unsynchronized_clock(hosts):
    (stage,) = stages(preflight_checks=(UNSYNCHRONIZED,))
    with pytest.raises(HostError) as caught:
        plan((replace(stage, name="base"),), hosts)
    assert (caught.value.code, caught.value.hosts) == ("CLOCK-UNSYNCHRONIZED", ("c2",))


def test_advisory_problems_only_warn_on_a_deployed_host(hosts, tmp_path):
    apply(stages(), hosts, silent, tmp_path / "log")
    wanted, events = stages("b", preflight_checks=(UNSYNCHRONIZED,)), []
    warnings = plan(wanted, hosts, {"c1": read_only}).as_json()["warnings"]
    assert warnings == ["c1: its BMC account is read-only; give it the role Operator", "c2: no time; ntp"]
    assert apply(wanted, hosts, events.append, tmp_path / "log", {"c1": read_only}).changed
    assert [each.text for each in events if each.kind == "note"] == [f"warning: {each}" for each in warnings]


def test_an_advisory_step_stops_only_the_first_deployment(hosts, tmp_path):
    done, run = (Command(awaits="the time", argv=(word,)) for word in ("false", "true"))
    step = Step(name="sync", host="c1", done=done, run=run, timeout=0.1, when="before", remedy="ntp", advisory=True)
    for _ in range(2):
        with pytest.raises(WaitError) as caught:
            apply(stages(steps=(step,)), hosts, silent, tmp_path / "log")
        assert (caught.value.code, caught.value.remedy) == ("STEP-INCOMPLETE", "ntp")
    apply(stages(), hosts, silent, tmp_path / "log")
    events = []
    assert not apply(stages(steps=(step,)), hosts, events.append, tmp_path / "log").changed
    assert [each.host for each in events if each.text.startswith("warning: ")] == ["c1"]


def test_skipped_hosts_and_hosts_without_a_bmc_get_no_bmc_check(tmp_path, monkeypatch):
    """Contacts no BMC."""
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    cloud = load(Path(__file__).parents[3] / "clouds/metal-example.yaml", catalogue())
    first, second, *others = cloud.hosts
    cloud = cloud.with_hosts([replace(first, bmc=None)])
    assert list(bmc_checks(fleet(cloud, State(cloud.name)), [second.name])) == [host.name for host in others]
