"""Checks that time out get a second, longer run. The real agent runs them."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path

import pytest
import views
from deploy_support import LocalHost

from fournines.deploy.inspect import ServiceView, inspect
from fournines.model.cloud import Cloud, Host, Placement
from fournines.model.resources import Resource
from fournines.model.steps import Command
from fournines.model.strategies import QUORUM
from fournines.services import Service
from fournines.state import Vault

Look = Callable[..., ServiceView]


@pytest.fixture
def look(monkeypatch: pytest.MonkeyPatch, make_host: Callable[[str], LocalHost], tmp_path: Path) -> Look:
    """Inspects a service whose health check and facts are this script, with a timeout of 1 s. It counts its runs."""

    def run(script: str, **more: bool) -> ServiceView:
        command = Command(awaits="", argv=("sh", "-c", f"cd {tmp_path}; echo >>runs; {script}"), timeout=1)

        class Store(Service):
            name, strategies, packages = "store", (QUORUM,), ()

            def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
                return ()

            def health(self, cloud: Cloud, host: Host) -> Command:
                return command

            def facts(self, cloud: Cloud, host: Host) -> Command:
                return command

        monkeypatch.setattr("fournines.services.catalogue", lambda: {"store": Store()})
        cloud = views.cloud()
        cloud = replace(cloud, services={"store": Placement("store", QUORUM, cloud.hosts, (), ())})
        return inspect(cloud, {"c1": make_host("c1")}, ["c1"], **more)["c1"].services["store"]

    return run


def summary(view: ServiceView, folder: Path) -> tuple[bool, object, bool, int]:
    assert view.health
    return view.health.ok, view.facts, view.facts_timed_out, len((folder / "runs").read_text())


def test_a_slow_member_is_healthy(look: Look, tmp_path: Path) -> None:
    assert summary(look("""sleep 1.2; echo '{"size": 3}'"""), tmp_path) == (True, {"size": 3}, False, 2)


def test_a_hung_member_is_not(look: Look, tmp_path: Path) -> None:
    assert summary(look("sleep 30"), tmp_path) == (False, None, True, 2)


def test_a_drill_does_not_wait(look: Look, tmp_path: Path) -> None:
    assert summary(look("sleep 1.2", retry=False), tmp_path) == (False, None, True, 1)


def test_facts_that_report_their_own_timeout_are_read_again(look: Look, tmp_path: Path) -> None:
    script = """[ -e seen ] && echo '{"leader": "c1"}' || { touch seen; echo '{"errors": ["timed out"]}'; }"""
    assert summary(look(script), tmp_path) == (True, {"leader": "c1"}, False, 2)


def test_other_failures_are_final(look: Look, tmp_path: Path) -> None:
    assert summary(look("echo refused; exit 1"), tmp_path) == (False, None, False, 1)
