"""Draining a compute host, against a fake Nova."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from maintenance_views import cloud, healthy

from fournines.errors import NinesError
from fournines.events import Event
from fournines.model import Cloud
from fournines.ops.maintain import _cold_migration, compute
from fournines.ops.maintain.site import Site
from fournines.state import Vault


@dataclass
class Nova:
    """Two compute hosts; a migration takes two polls."""

    guests: dict[str, Any] = field(default_factory=dict[str, Any])
    other: str = "up"
    full: bool = False
    status: str = "enabled"
    reason: str | None = None
    most: int = 0
    """The peak number of concurrent migrations."""
    cold: list[str] = field(default_factory=list[str])
    """The guests whose cold migration was requested."""
    cleaning: int = 0
    """The number of polls until the source has finished its migrations."""

    def guest(self, name: str, status: str = "ACTIVE", power: int = 1) -> None:
        self.guests[name] = SimpleNamespace(
            id=name, name=name, status=status, task_state=None, power_state=power, compute_host="g1", polls=0
        )
        self.guests[name].flavor = SimpleNamespace(extra_specs={})

    def services(self, **query: str) -> Iterator[Any]:
        own = SimpleNamespace(host="g1", status=self.status, state="up", disabled_reason=self.reason)
        yield own
        if "host" not in query:
            yield SimpleNamespace(host="g2", status="enabled", state=self.other, disabled_reason=None)

    def servers(self, *, all_projects: bool, compute_host: str) -> list[Any]:
        assert all_projects
        moving = [guest for guest in self.guests.values() if guest.status == "MIGRATING"]
        self.most = max(self.most, len(moving))
        for guest in moving:
            guest.polls += 1
            if guest.polls == 2:
                guest.status, guest.task_state = "ACTIVE", None
                guest.compute_host = "g1" if self.full else "g2"
        return [guest for guest in self.guests.values() if guest.compute_host == compute_host]

    def post(self, path: str, *, json: dict[str, Any], microversion: str) -> Any:
        assert json == {"os-migrateLive": {"host": None, "block_migration": "auto"}}
        guest = self.guests[path.split("/")[2]]
        guest.status, guest.task_state, guest.polls = "MIGRATING", "migrating", 0
        return SimpleNamespace(status_code=202, text="")

    def migrate_server(self, name: str) -> None:
        self.cold.append(name)
        self.guests[name].status, self.guests[name].task_state = "RESIZE", "resize_prep"

    def find_server(self, name: str, *, all_projects: bool) -> Any:
        guest = self.guests[name]
        shown = SimpleNamespace(**vars(guest))
        if guest.status == "RESIZE":
            guest.task_state = None
            guest.status, guest.compute_host = ("SHUTOFF", "g1") if self.full else ("VERIFY_RESIZE", "g2")
        return shown

    def confirm_server_resize(self, name: str) -> None:
        self.guests[name].status = "SHUTOFF"

    def migrations(self, **query: str) -> list[Any]:
        if query == {"source_compute": "g1", "status": "running"}:
            self.cleaning = max(0, self.cleaning - 1)
            return [SimpleNamespace(status="running")] * self.cleaning
        if query:
            waiting = (name for name, guest in self.guests.items() if guest.status == "VERIFY_RESIZE")
            return [SimpleNamespace(server_id=name, status="finished") for name in waiting]
        return [SimpleNamespace(server_id=name, status="error") for name in self.guests]

    def disable_service(self, found: Any, *, disabled_reason: str) -> None:
        self.status, self.reason = "disabled", disabled_reason


@dataclass(frozen=True)
class FakeSite(Site):
    nova: Nova

    def client(self) -> Any:
        return SimpleNamespace(sdk=SimpleNamespace(compute=self.nova))


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    return cloud(tmp_path_factory.mktemp("cloud"))


@pytest.fixture
def seen() -> list[Event]:
    return []


@pytest.fixture
def at(small: Cloud, tmp_path: Path, seen: list[Event], monkeypatch: pytest.MonkeyPatch) -> FakeSite:
    monkeypatch.setattr(compute, "_POLL_S", 0)
    monkeypatch.setattr(_cold_migration, "_POLL_S", 0)
    return FakeSite(small, {}, Vault(tmp_path), seen.append, Nova())


def possible(at: FakeSite) -> None:
    compute.Compute().possible(at, "g1", healthy(at.cloud))


def test_running_guests_migrate_a_few_at_a_time_and_suspended_ones_stay(at: FakeSite, seen: list[Event]) -> None:
    for name in "abcde":
        at.nova.guest(name)
    at.nova.guest("cold", "SUSPENDED", 4)
    possible(at)
    left = compute.Compute().take(at, "g1")
    (note,) = left
    assert "cold (cold, SUSPENDED)" in note
    assert {guest.compute_host for name, guest in at.nova.guests.items() if name != "cold"} == {"g2"}
    assert at.nova.most == compute.AT_ONCE
    assert (at.nova.status, at.nova.reason) == ("disabled", "nines maintain")
    assert {event.text.split()[0] for event in seen} == set("abcde")
    assert all(event.kind == "wait" and event.seconds is not None for event in seen)
    assert list(compute.Compute().take(at, "g1")) == list(left), "idempotent"


def test_the_drain_ends_only_when_the_source_has_cleaned_up(at: FakeSite) -> None:
    at.nova.guest("a")
    at.nova.cleaning = 2
    compute.Compute().take(at, "g1")
    assert at.nova.cleaning == 0


def states(at: FakeSite) -> dict[str, tuple[str, str]]:
    return {name: (guest.compute_host, guest.status) for name, guest in at.nova.guests.items()}


def test_stopped_guests_migrate_and_stay_stopped(at: FakeSite) -> None:
    for name in "ab":
        at.nova.guest(name, "SHUTOFF", 4)
    assert list(compute.Compute().take(at, "g1")) == []
    assert states(at) == dict.fromkeys("ab", ("g2", "SHUTOFF"))


def test_the_cold_migration_of_a_killed_run_is_confirmed_but_not_that_of_a_running_guest(at: FakeSite) -> None:
    for name, power in (("stopped", 4), ("running", 1)):
        at.nova.guest(name, "VERIFY_RESIZE", power)
        at.nova.guests[name].compute_host = "g2"
    assert list(compute.Compute().take(at, "g1")) == []
    assert states(at) == {"stopped": ("g2", "SHUTOFF"), "running": ("g2", "VERIFY_RESIZE")}


@pytest.mark.parametrize(("obstacle", "tried"), [({"full": True}, ["a"]), ({"other": "down"}, [])])
def test_stopped_guests_that_cannot_migrate_are_listed(at: FakeSite, obstacle: dict, tried: list[str]) -> None:
    vars(at.nova).update(obstacle)
    for name in "ab":
        at.nova.guest(name, "SHUTOFF", 4)
    possible(at)
    assert [note.split()[0] for note in compute.Compute().take(at, "g1")] == ["a", "b"]
    assert at.nova.cold == tried


def test_a_failed_migration_is_named_and_leaves_the_host_disabled(at: FakeSite) -> None:
    at.nova.full = True
    for name in "abc":
        at.nova.guest(name)
    with pytest.raises(NinesError, match=r"a \(a, ACTIVE\): [^;]*error; b ") as caught:
        compute.Compute().take(at, "g1")
    assert caught.value.code == "MAINTAIN-MIGRATION-FAILED"
    assert "c (c" not in caught.value.message, "no migration starts after a failure"
    assert at.nova.status == "disabled"


def test_refused_without_another_compute_host(at: FakeSite) -> None:
    at.nova.other = "down"
    at.nova.guest("a")
    with pytest.raises(NinesError, match="1 guests") as caught:
        possible(at)
    assert caught.value.code == "MAINTAIN-NO-COMPUTE-HOST"
    assert at.nova.status == "enabled"


def test_refused_with_a_guest_that_cannot_migrate(at: FakeSite) -> None:
    at.nova.guest("a")
    at.nova.guest("saved", "RESCUE")
    with pytest.raises(NinesError, match=r"saved \(saved, RESCUE\)") as caught:
        possible(at)
    assert caught.value.code == "MAINTAIN-GUEST-STUCK"


def test_refused_when_disabled_for_another_reason(at: FakeSite) -> None:
    at.nova.status, at.nova.reason = "disabled", "broken fan"
    with pytest.raises(NinesError, match="broken fan") as caught:
        possible(at)
    assert caught.value.code == "MAINTAIN-ALREADY-DISABLED"
    at.nova.reason = "nines maintain"
    possible(at)
