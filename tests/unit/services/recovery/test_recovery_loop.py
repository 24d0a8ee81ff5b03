from dataclasses import replace
from itertools import count

import pytest

from fournines.errors import NinesError
from fournines.ops.repair import select
from fournines.services import catalogue
from fournines.services.recovery.findings import Scan
from fournines.services.recovery.onhost import recovery_loop
from fournines.services.recovery.onhost.recovery_loop import Recovery, key_of
from fournines.services.recovery.onhost.recovery_rule import Operation, Survey
from fournines.services.recovery.onhost.recovery_sources import Source


@pytest.fixture(autouse=True)
def log(monkeypatch, tmp_path):
    lines = []
    monkeypatch.setattr(recovery_loop, "LOCK", tmp_path / "lock")
    monkeypatch.setattr(recovery_loop.syslog, "syslog", lambda level, text: lines.append(text))
    return lines


def fail(*_):
    raise RuntimeError("it is\ndown")


def volume(action, name="v"):
    return Operation(("cinder",), "volume", name, "creating", "1", "set it to error", action, project="p")


def observed(rows, *more):
    clock = count(0, 10)
    sources = [*more, Source("volumes", (), lambda _: rows)]
    recovery = Recovery(sources, lambda *_: Survey(next(clock), (), {}, (), ()))
    for _ in range(6):
        recovery.observe(None)
    return recovery


def test_an_unreadable_source_is_reported_and_hides_no_other(log):
    rows = []
    rows.append(volume(rows.clear))
    recovery = observed(rows, Source("servers", (), fail))
    assert [recovery.act(None, each, "automatic") for each in recovery.due()] == [True]
    assert (rows, recovery.findings(), recovery.unreadable) == ([], [], {"servers": "it is down"})
    assert log == ["volume v (creating, project p): set it to error [automatic]"]


def test_a_resource_that_changed_after_the_survey_is_left_alone(log):
    rows = [old := volume(fail)]
    recovery = observed(rows)
    rows[0] = replace(old, version="2")
    assert (recovery.act(None, old, "automatic"), log) == (False, [])
    assert key_of(old) != key_of(rows[0])


def test_a_failed_action_is_listed_and_backs_off():
    recovery = observed([stuck := volume(fail)])
    assert not recovery.act(None, stuck, "automatic")
    assert recovery.due() == []
    assert Scan(findings=recovery.findings()).findings[0].advice == "the repair failed: it is down"


def test_a_slow_source_rests_once_its_findings_are_decided():
    readings = []
    recovery = observed([], Source("leaks", (), lambda _: readings.append(1) or [volume(None)], 3600))
    assert (len(readings), len(recovery.findings()), recovery.due()) == (4, 1, [])


def test_status_is_brief_and_blocks_nothing():
    found = observed([volume(fail, f"v{number}") for number in range(25)]).findings()
    lines = [*catalogue()["recovery"].status_lines(None, {"recovery": {"c1": {}, "c2": {"at": 1, "findings": found}}})]
    assert lines[0].text == "recovery: volume v0 is stuck in creating: nines repair can set it to error"
    assert (len(lines), "15 more" in lines[-1].text, any(each.trouble for each in lines)) == (11, True, False)


def test_a_mistyped_id_repairs_nothing():
    with pytest.raises(NinesError, match="stuck or leaked: w"):
        select(Scan(findings=observed([volume(fail)]).findings()), ["v", "w"])
