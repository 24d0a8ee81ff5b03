"""A verb that left its job undone prints its result and exits 1. The operations are faked."""

from __future__ import annotations

import json
from contextlib import nullcontext
from unittest.mock import Mock

import pytest
from cli_result import Nines

from fournines.cli import clouds
from fournines.cli.build import Built
from fournines.deploy import lock
from fournines.ops.secrets import run, summary
from fournines.ops.shutdown import guests, startup
from fournines.ops.usage import merge
from fournines.ops.usage.model import Gap, Usage
from fournines.state import State

GAPS = (Gap("guests", None, 0, 60),)


@pytest.fixture(autouse=True)
def no_hosts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(clouds, "connect", lambda *_, **__: (clouds.load("lab"), State("lab"), {}))
    monkeypatch.setattr(lock, "cloud_lock", lambda *_: nullcontext())


@pytest.mark.parametrize(
    ("gaps", "unreachable", "codes"),
    [(GAPS, {"c2": "off"}, ["USAGE-INCOMPLETE"]), (GAPS, {}, []), ((), {"c2": "off"}, [])],
)
def test_usage_fails_if_an_unread_replica_may_fill_a_gap(nines: Nines, monkeypatch, gaps, unreachable, codes) -> None:
    monkeypatch.setattr(merge, "require_metering", lambda _: None)
    monkeypatch.setattr("fournines.services.metering.ceilometer.interval", lambda _: 60)
    monkeypatch.setattr(merge, "collect", lambda *_: Usage("lab", 0, 3600, (), gaps, unreachable))
    result = nines("usage", "--json")
    assert (result.code, result.codes, json.loads(result.out)["cloud"]) == (len(codes), codes, "lab")


@pytest.mark.parametrize(("held", "codes"), [({"nova": ["a-guest"]}, ["SECRETS-KEY-HELD"]), ({}, [])])
def test_retire_fails_while_an_old_key_stays_valid(nines: Nines, monkeypatch, held, codes) -> None:
    vault = Mock(**{"generations.return_value.held": [*held], "rotation.return_value.phase": None})
    monkeypatch.setattr(State, "vault", lambda _: vault)
    monkeypatch.setattr(run.Rotator, "retire", lambda *_, **__: Mock(kinds=(), held=held, requests={}))
    monkeypatch.setattr(summary, "rotated", lambda *_: {})
    monkeypatch.setattr(summary, "old_tokens_until", lambda _: None)
    result = nines("secrets", "retire", "--json")
    assert (result.code, result.codes, json.loads(result.out)["held"]) == (len(codes), codes, held)


def test_apply_fails_if_a_guest_stays_down_after_a_shutdown(nines: Nines, monkeypatch) -> None:
    def build(cloud, state, *_, **__) -> Built:
        checkpoint = Mock(**{"section.return_value": {"guests": ["running", "stuck"]}})
        return Built(cloud, state, Mock(changed=False, seconds=1), None, tuple(startup.finish(Mock(), checkpoint)))

    monkeypatch.setattr(guests, "await_running", lambda *_: ["stuck"])
    monkeypatch.setattr("fournines.cli.build.build", build)
    result = nines("apply")
    assert (result.code, result.codes) == (1, ["SHUTDOWN-GUESTS-DOWN"])
    assert "stuck" in result.err
