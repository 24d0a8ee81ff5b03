"""Forcing quorum without dead controllers, and the cases in which that is refused."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from maintenance_views import GONE, cloud, healthy, with_unhealthy

from fournines.deploy.inspect import HostView
from fournines.errors import HostError, NinesError
from fournines.events import silent
from fournines.model.steps import Command
from fournines.ops.maintain.lost import force_quorum
from fournines.ops.maintain.site import Site
from fournines.state import Vault


class HostWithBmc:
    def __init__(self, name: str, state: str) -> None:
        self.name, self._state = name, state

    def argv(self, command: object) -> list[str]:
        raise AssertionError

    def power(self) -> str:
        return self._state

    def power_on(self) -> None:
        raise AssertionError

    power_off = power_on


@dataclass(frozen=True)
class FakeSite(Site):
    """Records the commands that each host gets."""

    views: dict[str, HostView] = field(default_factory=dict[str, HostView])
    ran: list[tuple[str, str]] = field(default_factory=list[tuple[str, str]])
    off: tuple[str, ...] = ()

    def look(self, hosts: Collection[str] | None = None) -> Mapping[str, HostView]:
        return {name: view for name, view in self.views.items() if hosts is None or name in hosts}

    def run(self, host: str, command: Command) -> str:
        if host in self.off:
            raise HostError(host, "unreachable")
        if command.argv != ("true",):
            self.ran.append((host, command.argv[0]))
        return ""


def site(folder: Path, *off: str, powered: str = "") -> FakeSite:
    small = cloud(folder)
    fleet = {host.name: HostWithBmc(host.name, "on" if host.name == powered else "off") for host in small.hosts}
    views = {**healthy(small), **dict.fromkeys(off, GONE)}
    return FakeSite(small, fleet, Vault(folder / "vault"), silent, views, off=off)  # pyright: ignore[reportArgumentType]


def test_quorum_is_forced_on_each_survivor_in_turn(tmp_path: Path) -> None:
    here = site(tmp_path, "n3")
    assert force_quorum(here, ["n3"]) == ("n1", "n2")
    programs = sorted({argv for _, argv in here.ran})
    assert programs == ["python3", "sh", "tee"]
    for argv in programs:
        assert [host for host, ran in here.ran if ran == argv] == ["n1", "n2"]


@pytest.mark.parametrize(
    ("off", "lost", "code", "named"),
    [
        ([], ["n3"], "LOST-HOST-REACHABLE", "n3"),
        (["n2", "n3"], ["n3"], "LOST-PEER-UNREACHABLE", "n2"),
        (["n2", "n3"], ["n2", "n3"], "LOST-NO-MAJORITY", "n1, n2, n3"),
        (["g1"], ["g1"], "LOST-NOT-A-MEMBER", "g1"),
    ],
)
def test_refusals_change_nothing(tmp_path: Path, off: list[str], lost: list[str], code: str, named: str) -> None:
    here = site(tmp_path, *off)
    with pytest.raises(NinesError, match=named) as caught:
        force_quorum(here, lost)
    assert caught.value.code == code
    assert not here.ran


def test_refused_for_an_unreachable_host_that_has_power(tmp_path: Path) -> None:
    here = site(tmp_path, "n3", powered="n3")
    with pytest.raises(NinesError, match="n3") as caught:
        force_quorum(here, ["n3"])
    assert caught.value.code == "LOST-HOST-POWERED-ON"
    assert "BMC" in caught.value.remedy, "SSH does not work there"
    assert not here.ran


def test_a_host_too_busy_to_inspect_counts_as_reachable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """All hosts boot after a power outage. A slow one must be taken neither for lost nor for unreachable."""
    monkeypatch.setattr("fournines.ops.maintain.lost.ANSWER_S", 0)
    here = site(tmp_path, "n3")
    here.views["n2"] = GONE
    with pytest.raises(NinesError, match="n2") as caught:
        force_quorum(here, ["n2"])
    assert caught.value.code == "LOST-HOST-REACHABLE"
    with pytest.raises(NinesError) as caught:
        force_quorum(here, ["n3"])
    assert caught.value.code == "TIMEOUT"
    assert ("n2", "tee") in here.ran


def test_recovery_is_awaited_only_for_the_forced_services(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fournines.ops.maintain.lost.ANSWER_S", 0)
    here = site(tmp_path, "n3")
    here.views.update(with_unhealthy(here.views, "n1", "nova"))
    assert force_quorum(here, ["n3"]), "other services recover on their own"
    here.views.update(with_unhealthy(here.views, "n2", "galera"))
    with pytest.raises(NinesError, match="galera on n2: broken"):
        force_quorum(here, ["n3"])
