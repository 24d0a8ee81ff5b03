"""The order of a maintenance run, refusals, and resuming after a failure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, ClassVar

import pytest
from maintenance_views import GONE, cloud, healthy, with_unhealthy

from fournines.deploy.inspect import HostView
from fournines.errors import NinesError, WaitError
from fournines.events import silent
from fournines.model import Cloud
from fournines.ops import maintain
from fournines.ops.maintain import Duty, Views
from fournines.ops.maintain.run import enter, leave
from fournines.ops.maintain.site import Site
from fournines.state import Vault


@dataclass
class Log:
    """The recorded calls, and the duty that refuses or fails."""

    did: list[str] = field(default_factory=list[str])
    taken: dict[str, list[str]] = field(default_factory=dict[str, list[str]])
    refuses: str = ""
    breaks: str = ""


def duty(its_name: str, log: Log, *, after: tuple[str, ...] = (), mark: tuple[str, str] | None = None) -> Duty:
    """A duty that every host has."""

    class Some(Duty):
        name: ClassVar[str] = its_name

        def hosts(self, cloud: Cloud) -> tuple[str, ...]:
            return tuple(host.name for host in cloud.hosts)

        def possible(self, site: Site, host: str, views: Views) -> None:
            if log.refuses == its_name:
                raise NinesError("no room", "make some")

        def drain(self, site: Site, host: str) -> Sequence[str]:
            log.did.append(f"take {its_name}")
            if mark:
                log.taken.setdefault(mark[1], []).append(host)
            if log.breaks == its_name:
                raise WaitError("too slow", "look")
            return [f"a cold {its_name}"]

        def undrain(self, site: Site, host: str) -> None:
            log.did.append(f"give {its_name}")
            if log.breaks == its_name:
                raise WaitError("too slow", "look")
            if mark:
                log.taken.pop(mark[1], None)

    Some.after, Some.mark = after, mark
    return Some()


@dataclass(frozen=True)
class FakeSite(Site):
    """A site whose inspection results come from a function."""

    views: Callable[[], Mapping[str, HostView]]

    def look(self, hosts: Collection[str] | None = None) -> Mapping[str, HostView]:
        return {name: view for name, view in self.views().items() if hosts is None or name in hosts}


@pytest.fixture
def log(monkeypatch: pytest.MonkeyPatch) -> Log:
    log = Log()
    known = {
        "first": duty("first", log, mark=("ceph", "noout")),
        "second": duty("second", log, after=("first",), mark=("pacemaker", "standby")),
        "third": duty("third", log, after=("second",)),
    }
    monkeypatch.setattr(maintain, "catalogue", lambda: dict(reversed(known.items())))
    return log


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    return cloud(tmp_path_factory.mktemp("cloud"))


def site(small: Cloud, log: Log, folder: Path, **changed: Any) -> FakeSite:
    return FakeSite(
        small,
        {},
        Vault(folder),
        silent,
        lambda: {**healthy(small, **{k: list(v) for k, v in log.taken.items()}), **changed},
    )


def test_enter_and_leave(small: Cloud, log: Log, tmp_path: Path) -> None:
    at = site(small, log, tmp_path)
    done = enter(at, "n1")
    assert done.duties == ("first", "second", "third")
    assert done.left == ("a cold first", "a cold second", "a cold third")
    assert log.did == ["take first", "take second", "take third"]
    log.did.clear()
    assert leave(at, "n1").duties == ("third", "second", "first")
    assert log.did == ["give third", "give second", "give first"]
    log.did.clear()
    assert leave(at, "n1").duties == ()
    assert log.did == []


def test_leave_does_nothing_for_a_host_not_in_maintenance(small: Cloud, log: Log, tmp_path: Path) -> None:
    log.taken["noout"] = ["n2"]
    assert leave(site(small, log, tmp_path), "n1").duties == ()
    assert log.did == []


@pytest.mark.parametrize("refuses", ["first", "third"])
def test_a_refusal_comes_before_anything_is_changed(small: Cloud, log: Log, tmp_path: Path, refuses: str) -> None:
    log.refuses = refuses
    with pytest.raises(NinesError, match="no room"):
        enter(site(small, log, tmp_path), "n1")
    assert log.did == []


def test_refused_in_an_unhealthy_cloud(small: Cloud, log: Log, tmp_path: Path) -> None:
    views = with_unhealthy(healthy(small), "n2", "glance")
    with pytest.raises(NinesError, match="glance on n2") as caught:
        enter(site(small, log, tmp_path, **views), "n1")
    assert caught.value.code == "MAINTAIN-CLOUD-UNHEALTHY"
    assert log.did == []


def test_enter_is_refused_when_the_marks_are_unknown(small: Cloud, log: Log, tmp_path: Path) -> None:
    """Another host may be in maintenance while all its daemons still run."""
    with pytest.raises(NinesError, match=r"another host .* first$") as caught:
        enter(site(small, log, tmp_path, **healthy(small, noout=None)), "n1")
    assert caught.value.code == "MAINTAIN-STATE-UNKNOWN"
    assert log.did == []


def test_a_failed_run_can_be_resumed_or_undone(small: Cloud, log: Log, tmp_path: Path) -> None:
    at = site(small, log, tmp_path)
    log.breaks = "second"
    with pytest.raises(WaitError, match="too slow") as caught:
        enter(at, "n1")
    assert caught.value.remedy.startswith("look; nines maintain n1 ")
    assert "nines maintain n1 --done" in caught.value.remedy
    assert log.did == ["take first", "take second"]
    log.breaks = ""
    assert enter(at, "n1").duties == ("first", "second", "third")
    log.did.clear()
    log.breaks = "second"
    with pytest.raises(WaitError):
        leave(at, "n1")
    log.breaks = ""
    assert leave(at, "n1").duties == ("third", "second", "first"), "an unmarked duty is restored again"


def test_only_drained_duties_are_restored(small: Cloud, log: Log, tmp_path: Path) -> None:
    log.taken["noout"] = ["n1"]
    assert leave(site(small, log, tmp_path), "n1").duties == ("third", "first")


def test_leave_is_refused_when_the_marks_are_unknown(small: Cloud, log: Log, tmp_path: Path) -> None:
    unreachable = dict.fromkeys(("n1", "n2", "n3"), GONE)
    with pytest.raises(NinesError, match=r"g1 .* first, second$") as caught:
        leave(site(small, log, tmp_path, **unreachable), "g1")
    assert caught.value.code == "MAINTAIN-STATE-UNKNOWN"


def test_leave_ignores_unknown_marks_of_duties_that_the_host_lacks(
    small: Cloud, log: Log, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def one(self: Duty, cloud: Cloud) -> tuple[str, ...]:
        return ("n1",)

    monkeypatch.setattr(type(maintain.catalogue()["first"]), "hosts", one)
    no_ceph = healthy(small, standby=["g1"], noout=None)
    assert leave(site(small, log, tmp_path, **no_ceph), "g1").duties == ("third", "second")


def test_a_host_is_restored_while_another_is_dead(
    small: Cloud, log: Log, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Corosync is then unhealthy on every host, and the cloud needs all hosts that it can get."""
    monkeypatch.setattr("fournines.ops.maintain.site.ANSWER_S", 0.1)
    monkeypatch.setattr("fournines.ops.maintain.site._POLL_S", 0.1)
    alone = {**with_unhealthy(healthy(small), "n1", "corosync"), "n2": GONE}
    with pytest.raises(WaitError, match="corosync on n1: broken"):
        site(small, log, tmp_path, **alone).wait_healthy("control", "n1")
    monkeypatch.setattr("fournines.ops.maintain.site.ANSWER_S", 60)
    site(small, log, tmp_path, **with_unhealthy(alone, "n3", "corosync")).wait_healthy("control", "n1")


def test_leave_waits_for_an_unreachable_host(
    small: Cloud, log: Log, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fournines.ops.maintain.run.ANSWER_S", 0)
    log.taken["standby"] = ["n1"]
    at = site(small, log, tmp_path, n1=GONE)
    with pytest.raises(WaitError, match="n1") as caught:
        leave(at, "n1")
    assert "nines power on n1" in caught.value.remedy
    assert log.did == []
    assert leave(replace(at, views=site(small, log, tmp_path).views), "n1").duties == ("third", "second")
