"""A unit restarts exactly when its files have changed, whoever started it and wherever a run was killed."""

from __future__ import annotations

import json
import os
import threading
import time
from types import SimpleNamespace

import pytest
from deploy_support import LocalHost, words

from fournines.deploy.agent import unit_actions
from fournines.deploy.agent.machine import Refusal
from fournines.deploy.transport import call
from fournines.errors import HostError
from fournines.model.resources import File, Leftovers, Unit
from fournines.model.steps import Command

CONF = File(path="/etc/app.conf", content="a = 1\n")
CHANGED = File(path="/etc/app.conf", content="a = 2\n")
APP = Unit(name="app.service", reads=("/etc/app.conf",))


def unit_request(unit: Unit, action: str) -> dict[str, object]:
    reads = {"reads": list(unit.reads), "reload_reads": list(unit.reload_reads)}
    return {"name": unit.name, "action": action, "managed": unit.managed, **reads}


def act(host: LocalHost, action: str, unit: Unit = APP) -> dict[str, str]:
    units = [unit_request(unit, action)]
    answer = host.here("units", units=units, timeout=10)
    assert answer["failed"] == []
    return answer["did"]


def started(host: LocalHost) -> None:
    """Leave the application running with its first configuration, as an apply would."""
    host.write(CONF, APP)
    assert act(host, "start") == {"app.service": "start"}
    assert host.look(CONF, APP) == []
    host.calls()


def test_write_starts_nothing_and_returns_pending_actions(inside: LocalHost) -> None:
    answer = inside.write(CONF, APP)
    assert words(answer["left"]) == ["start unit app.service"]
    assert inside.calls() == ["systemctl enable --no-reload app.service", "systemctl daemon-reload"]


def test_a_changed_file_makes_it_stale_until_restarted(inside: LocalHost) -> None:
    started(inside)
    assert words(inside.look(CHANGED, APP)) == ["update file /etc/app.conf", "restart unit app.service"]
    assert words(inside.write(CHANGED, APP)["left"]) == ["restart unit app.service"]
    # If a run is killed here, the next one still restarts it.
    assert words(inside.look(CHANGED, APP)) == ["restart unit app.service"]
    assert act(inside, "restart") == {"app.service": "restart"}
    assert inside.look(CHANGED, APP) == []


def test_a_managed_unit_is_restarted_only_where_pacemaker_runs_it(inside: LocalHost) -> None:
    unit = Unit(name="app.service", enabled=False, running=None, managed=True, reads=(CONF.path,))
    assert inside.write(CONF, unit)["left"] == []
    time.sleep(0.05)
    inside.set_unit("app.service", active="active", since=int(time.monotonic() * 1e6))
    assert inside.look(CONF, unit) == []
    time.sleep(0.05)
    assert words(inside.write(CHANGED, unit)["left"]) == ["restart unit app.service"]
    inside.calls()
    time.sleep(0.05)
    assert act(inside, "restart", unit) == {"app.service": "restart"}
    assert inside.calls() == ["systemctl try-restart app.service"]
    assert inside.look(CHANGED, unit) == []

    # Pacemaker moves it between the gather and the restart.
    assert words(inside.write(CONF, unit)["left"]) == ["restart unit app.service"]
    inside.set_unit("app.service", active="inactive")
    inside.calls()
    assert act(inside, "restart", unit) == {"app.service": "already"}
    assert inside.calls() == []


def test_reload_instead_of_restart(inside: LocalHost) -> None:
    unit = Unit(name="app.service", reads=("/etc/app.conf",), reload_reads=("/etc/app.pem",))
    old, new = (File(path="/etc/app.pem", content=content) for content in ("old", "new"))
    inside.write(CONF, old, unit)
    assert act(inside, "start", unit) == {"app.service": "start"}
    inside.calls()
    assert words(inside.look(CONF, new, unit)) == ["update file /etc/app.pem", "reload unit app.service"]
    assert words(inside.write(CONF, new, unit)["left"]) == ["reload unit app.service"]
    assert act(inside, "reload", unit) == {"app.service": "reload"}
    assert inside.calls() == ["systemctl reload app.service"]
    assert inside.look(CONF, new, unit) == []
    # A reload does not reread the other files.
    assert words(inside.write(CHANGED, old, unit)["left"]) == ["restart unit app.service"]
    assert act(inside, "reload", unit) == {"app.service": "reload"}
    assert words(inside.look(CHANGED, old, unit)) == ["restart unit app.service"]
    assert act(inside, "restart", unit) == {"app.service": "restart"}
    assert inside.look(CHANGED, old, unit) == [], "a restart reads everything"


def edit_externally(host: LocalHost, path: str) -> None:
    """Change a file outside nines."""
    host.put(path, "a = 3\n")
    time.sleep(0.02)  # ctime has the resolution of a kernel tick


def test_a_unit_started_with_a_drifted_file_is_restarted_after_the_repair(inside: LocalHost) -> None:
    started(inside)
    edit_externally(inside, "/etc/app.conf")
    assert words(inside.look(CONF, APP)) == ["update file /etc/app.conf"], "the unit has not read the change"
    inside.set_unit("app.service", active="active", enabled="enabled", since=int(time.monotonic() * 1e6))
    assert words(inside.look(CONF, APP)) == ["update file /etc/app.conf", "restart unit app.service"]
    assert words(inside.write(CONF, APP)["left"]) == ["restart unit app.service"]
    # If a run is killed here, the next one still restarts it.
    assert words(inside.look(CONF, APP)) == ["restart unit app.service"]
    assert act(inside, "restart") == {"app.service": "restart"}
    assert inside.look(CONF, APP) == []


def test_a_unit_that_may_have_reloaded_a_drifted_file_is_reloaded(inside: LocalHost) -> None:
    unit = Unit(name="app.service", reload_reads=("/etc/app.conf",))
    inside.write(CONF, unit)
    assert act(inside, "start", unit) == {"app.service": "start"}
    edit_externally(inside, "/etc/app.conf")
    assert words(inside.write(CONF, unit)["left"]) == ["reload unit app.service"]
    assert words(inside.look(CONF, unit)) == ["reload unit app.service"]
    assert act(inside, "reload", unit) == {"app.service": "reload"}
    assert inside.look(CONF, unit) == []


def test_a_unit_started_outside_nines_is_stale(inside: LocalHost) -> None:
    inside.set_unit("app.service", active="active", enabled="enabled")
    inside.write(CONF, APP)
    assert words(inside.look(CONF, APP)) == ["restart unit app.service"]


def test_a_start_that_finds_it_running_with_older_files_leaves_it_to_the_rolling_restart(inside: LocalHost) -> None:
    inside.set_unit("app.service", active="active", enabled="enabled", since=1)
    inside.write(CONF, APP)
    assert act(inside, "start") == {"app.service": "stale"}
    assert inside.calls() == []


def test_a_start_that_finds_it_started_after_the_files_only_stamps_it(inside: LocalHost) -> None:
    inside.write(CONF, APP)
    inside.calls()
    time.sleep(0.02)  # ctime has the resolution of a kernel tick
    inside.set_unit("app.service", active="active", since=int(time.monotonic() * 1e6))
    assert act(inside, "start") == {"app.service": "already"}
    assert inside.calls() == []
    assert inside.look(CONF, APP) == []


def test_a_start_under_way_is_joined_unless_it_began_with_older_files(inside: LocalHost) -> None:
    inside.write(CONF, APP)
    time.sleep(0.02)
    inside.set_unit("app.service", active="activating", since=int(time.monotonic() * 1e6))
    assert words(inside.look(CONF, APP)) == ["start unit app.service"]
    assert act(inside, "start") == {"app.service": "start"}
    inside.set_unit("app.service", active="activating", since=1)
    assert words(inside.look(CONF, APP)) == ["start unit app.service"]
    assert act(inside, "start") == {"app.service": "restart"}
    assert inside.look(CONF, APP) == []


def test_a_restart_that_another_run_has_done_meanwhile_is_not_repeated(inside: LocalHost) -> None:
    started(inside)
    assert act(inside, "restart") == {"app.service": "already"}
    assert inside.calls() == []


def test_a_unit_of_pacemaker_is_reloaded_only_when_it_runs_with_older_files(inside: LocalHost) -> None:
    unit = Unit(name="app.service", enabled=None, running=None, reload_reads=("/etc/app.conf",))
    inside.write(CONF, unit)
    assert inside.look(CONF, unit) == []
    time.sleep(0.02)
    inside.set_unit("app.service", active="active", since=int(time.monotonic() * 1e6))
    assert inside.look(CONF, unit) == [], "Pacemaker started it with the current files"
    assert words(inside.write(CHANGED, unit)["left"]) == ["reload unit app.service"]
    assert act(inside, "reload", unit) == {"app.service": "reload"}
    assert inside.look(CHANGED, unit) == []


def test_stop(inside: LocalHost) -> None:
    inside.set_unit("app.service", active="active", enabled="enabled")
    unit = Unit(name="app.service", enabled=None, running=False)
    assert words(inside.look(unit)) == ["stop unit app.service"]
    assert act(inside, "stop", unit) == {"app.service": "stop"}
    assert inside.look(unit) == []


def test_a_template_instance_is_no_leftover_while_another_is_declared(inside: LocalHost) -> None:
    for name in ("osd@1.service", "osd@2.service"):
        inside.set_unit(name, active="active", enabled="enabled")
    inside.put("/var/lib/fournines/stamps.json", json.dumps({"osd@1.service": "1", "osd@2.service": "1"}))
    other = Unit(name="osd@2.service", enabled=None, running=None)
    assert inside.look(other, Leftovers()) == []
    both = [f"{action} unit osd@{number}.service" for number in (1, 2) for action in ("disable", "stop")]
    assert words(inside.look(Leftovers())) == both


def test_a_stopped_leftover_is_no_longer_managed(inside: LocalHost) -> None:
    """The operator may now run that database outside nines, and an apply must not stop it again."""
    started(inside)
    assert words(inside.write(CONF, Leftovers())["left"]) == ["stop unit app.service"]
    assert act(inside, "stop", Unit(name=APP.name)) == {"app.service": "stop"}
    inside.set_unit("app.service", active="active", enabled="enabled")
    assert inside.look(CONF, Leftovers()) == []


def test_a_failed_start_shows_the_journal_and_leaves_no_stamp(inside: LocalHost) -> None:
    inside.write(CONF, APP)
    inside.set_unit("app.service", fails=True)
    units = [unit_request(APP, "start")]
    answer = inside.here("units", units=units, timeout=10)
    (failed,) = answer["failed"]
    assert failed["said"] == "Job for app.service failed."
    assert failed["journal"][-1] == "line j of app.service"
    assert len(failed["journal"]) == 8
    assert not inside.path("/var/lib/fournines/stamps.json").exists()


@pytest.mark.parametrize("action", ["start", "restart"])
def test_a_start_follows_systemds_automatic_restarts(inside: LocalHost, action: str) -> None:
    inside.write(CONF, APP)
    inside.set_unit("app.service", fails=2)
    inside.calls()
    assert act(inside, action) == {"app.service": "start"}
    assert inside.calls() == ["systemctl start app.service"] * 3


def test_a_unit_that_keeps_failing_is_reported_after_three_starts(inside: LocalHost) -> None:
    inside.write(CONF, APP)
    inside.set_unit("app.service", fails=1000)
    inside.calls()
    (failed,) = inside.here("units", units=[unit_request(APP, "start")], timeout=10)["failed"]
    assert failed["said"] == "Job for app.service failed."
    assert inside.calls() == ["systemctl start app.service"] * 3


def test_a_killed_runs_daemon_reload_is_caught_up(inside: LocalHost) -> None:
    inside.put("/var/lib/fournines/daemon-reload", "")
    assert words(inside.look(CONF)) == ["create file /etc/app.conf", "reload systemd unit files"]
    inside.write(CONF)
    assert inside.calls() == ["systemctl daemon-reload"]
    assert inside.look(CONF) == []


def test_a_unit_that_cannot_be_enabled_is_an_error(inside: LocalHost) -> None:
    inside.set_unit("app.service", enabled="static")
    with pytest.raises(Refusal, match=r": enable unit app.service .*\[Install\]") as caught:
        inside.write(Unit(name="app.service", running=None))
    assert caught.value.code == "DEPLOY-NOT-CONVERGED"


def test_a_unit_file_of_the_operator_is_not_masked_away(inside: LocalHost) -> None:
    inside.put("/etc/systemd/system/own.service", "[Service]\n")
    with pytest.raises(Refusal, match=r"/etc/systemd/system/own\.service") as caught:
        inside.write(Unit(name="own.service", masked=True, enabled=None, running=None))
    assert caught.value.code == "UNIT-MASK-CONFLICT"


def test_an_agent_whose_operator_died_holds_up_the_next_until_it_ends(host: LocalHost) -> None:
    """Two runs of one step: the second waits for the first, then finds it done and skips it."""
    flag, slow = host.path("/flag"), host.path("/slow")
    os.mkfifo(slow)
    step = {
        "op": "run",
        "name": "make the flag",
        "command": {"argv": ["sh", "-c", f"cat {slow} >> {flag}"], "stdin": "", "timeout": 20, "secret": False},
        "done": Command(awaits="", argv=("test", "-s", str(flag)), timeout=5).as_data(),
        "bound": 5,
    }
    results: list[dict[str, object]] = []
    threads = [threading.Thread(target=lambda: results.append(call(host, step, timeout=60))) for _ in range(2)]
    for thread in threads:
        thread.start()
    slow.write_text("done once\n")
    for thread in threads:
        thread.join(60)
    assert sorted(bool(result["skipped"]) for result in results) == [False, True]
    assert flag.read_text() == "done once\n"


def test_refusals_carry_host_path_and_code(host: LocalHost) -> None:
    if os.geteuid() == 0:
        wanted = File(path="/etc/x", content="", owner="nobody-here").as_data()
        with pytest.raises(HostError, match=r"^c1: file /etc/x: .* nobody-here:root$") as caught:
            host.ask("write", resources=[wanted])
        assert caught.value.code == "DEPLOY-OWNER-UNKNOWN"
    host.put("/etc/full/a", "")
    with pytest.raises(HostError, match=r"^c1: absent /etc/full: Directory not empty$") as caught:
        host.ask("write", resources=[{"kind": "absent", "path": "/etc/full"}])
    assert caught.value.code == "DEPLOY-WRITE-FAILED"


def test_a_failed_start_does_not_blame_a_unit_that_started(monkeypatch):
    states = {"good.socket": {"ActiveState": "active"}, "looping.service": {"ActiveState": "activating"}}
    monkeypatch.setattr(unit_actions, "unit_states", lambda _: states)
    assert unit_actions.unit_failures([*states], "start", SimpleNamespace(exit=1)) == ["looping.service"]
