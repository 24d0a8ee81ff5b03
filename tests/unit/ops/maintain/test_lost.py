"""Controllers that are dead, and for which the others wait: who is given up, and who is not."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from maintenance_views import GONE, cloud, ill, well

from fournines.deploy.inspect import HostView
from fournines.errors import HostError, NinesError
from fournines.events import silent
from fournines.model.steps import Command
from fournines.ops.maintain.lost import give_up
from fournines.ops.maintain.site import Site
from fournines.state import Vault


class Switched:
    """A host with a BMC."""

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
class Told(Site):
    """A site that notes who was told what."""

    views: dict[str, HostView] = field(default_factory=dict[str, HostView])
    ran: list[tuple[str, str]] = field(default_factory=list[tuple[str, str]])
    off: tuple[str, ...] = ()

    def look(self, hosts: Collection[str] | None = None) -> Mapping[str, HostView]:
        return {name: view for name, view in self.views.items() if hosts is None or name in hosts}

    def run(self, host: str, command: Command) -> str:
        if host in self.off:
            raise HostError(host, "no answer", "is it up?")
        if command.argv != ("true",):
            self.ran.append((host, command.argv[0]))
        return ""


def site(folder: Path, *off: str, powered: str = "") -> Told:
    small = cloud(folder)
    fleet = {host.name: Switched(host.name, "on" if host.name == powered else "off") for host in small.hosts}
    views = {**well(small), **dict.fromkeys(off, GONE)}
    return Told(small, fleet, Vault(folder / "vault"), silent, views, off=off)  # pyright: ignore[reportArgumentType]


def test_all_others_are_told_one_after_another(tmp_path: Path) -> None:
    here = site(tmp_path, "n3")
    assert give_up(here, ["n3"]) == ("n1", "n2")
    told = sorted({argv for _, argv in here.ran})
    assert told == ["python3", "sh", "tee"]
    for argv in told:
        assert [host for host, ran in here.ran if ran == argv] == ["n1", "n2"]


@pytest.mark.parametrize(
    ("off", "lost", "why"),
    [
        ([], ["n3"], "n3 is on"),
        (["n2", "n3"], ["n3"], "n2 cannot be asked either"),
        (["n2", "n3"], ["n2", "n3"], "no majority of n1, n2, n3 is left"),
        (["g1"], ["g1"], "nobody waits for g1"),
    ],
)
def test_nothing_is_given_up_that_may_come_back_or_is_needed(
    tmp_path: Path, off: list[str], lost: list[str], why: str
) -> None:
    here = site(tmp_path, *off)
    with pytest.raises(NinesError, match=why):
        give_up(here, lost)
    assert not here.ran


def test_one_that_is_silent_and_has_power_may_be_at_work(tmp_path: Path) -> None:
    here = site(tmp_path, "n3", powered="n3")
    with pytest.raises(NinesError, match="n3 is on, though it does not answer") as caught:
        give_up(here, ["n3"])
    assert "BMC" in caught.value.remedy, "nobody can log in there"
    assert not here.ran


def test_one_that_is_too_busy_to_be_looked_at_is_there(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """After a blackout two that booted were said to be off. Nor must such a one be given up."""
    monkeypatch.setattr("fournines.ops.maintain.lost.ANSWER_S", 0)
    here = site(tmp_path, "n3")
    here.views["n2"] = GONE
    with pytest.raises(NinesError, match="n2 is on: "):
        give_up(here, ["n2"])
    with pytest.raises(NinesError, match="in vain"):
        give_up(here, ["n3"])
    assert ("n2", "tee") in here.ran


def test_it_waits_for_those_that_were_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fournines.ops.maintain.lost.ANSWER_S", 0)
    here = site(tmp_path, "n3")
    here.views.update(ill(here.views, "n1", "nova"))
    assert give_up(here, ["n3"]), "others start by themselves"
    here.views.update(ill(here.views, "n2", "galera"))
    with pytest.raises(NinesError, match="galera on n2: broken"):
        give_up(here, ["n3"])
