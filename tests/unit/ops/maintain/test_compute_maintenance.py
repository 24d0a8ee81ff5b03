"""Draining a compute host, against a fake Nova."""

from __future__ import annotations

import os
import subprocess
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from fake_migrations import FakeNova
from maintenance_views import cloud

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model import Cloud
from fournines.model.steps import Command
from fournines.ops.maintain import _cold_migration, _live_migration, compute, run
from fournines.ops.maintain._nova import WITH_TPM
from fournines.ops.maintain.site import Site
from fournines.services.instance_ha.onhost.instance_ha_rule import GUESTS_REMAIN
from fournines.state import Vault

GPU = {"pci_passthrough:alias": "a100:1"}


@dataclass(frozen=True)
class FakeSite(Site):
    nova: FakeNova
    failing: set[str] = field(default_factory=set)
    """Hosts on which commands fail."""
    strays: list[str] = field(default_factory=list)

    def client(self) -> Any:
        return SimpleNamespace(sdk=SimpleNamespace(compute=self.nova, placement=self.nova))

    def run(self, host: str, command: Command) -> str:
        if host in self.failing:
            raise HostError(host, "failed", code="HOST-UNREACHABLE")
        own = [each.id for each in self.nova.servers.values() if each.host == host and each.power in (1, 3)]
        if command == WITH_TPM:
            return "\n".join(name for name in own if self.nova.servers[name].tpm)
        return "\n".join(own + self.strays)


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    return cloud(tmp_path_factory.mktemp("cloud"))


@pytest.fixture
def seen() -> list[Event]:
    return []


@pytest.fixture
def at(small: Cloud, tmp_path: Path, seen: list[Event], monkeypatch: pytest.MonkeyPatch) -> FakeSite:
    nova = FakeNova(g1=20, g2=20)
    monkeypatch.setattr(_live_migration, "time", nova)
    monkeypatch.setattr("fournines.polling.time", nova)
    monkeypatch.setattr(_cold_migration, "time", nova)
    return FakeSite(small, {}, Vault(tmp_path), seen.append, nova)


def drain(at: FakeSite) -> dict[str, str]:
    compute.Compute().possible(at, "g1", {})
    return {line.split()[0]: line for line in compute.Compute().drain(at, "g1")}


def fails(at: FakeSite, match: str) -> str:
    with pytest.raises(NinesError, match=match) as caught:
        drain(at)
    return caught.value.code


def test_running_guests_migrate_a_few_at_a_time(at: FakeSite, seen: list[Event]) -> None:
    at.nova.add("a b c d e")
    assert drain(at) == {}
    assert at.nova.hosts() == dict.fromkeys("abcde", "g2")
    assert {each["status"] for each in at.nova.records} == {"completed"}, "the source has cleaned up"
    assert at.nova.peak == _live_migration.AT_ONCE + 1, "one more is being cleaned up"
    assert at.nova.services["g1"]["disabled_reason"] == "nines maintain"
    assert {event.text.split()[0] for event in seen} >= set("abcde")
    assert all(event.kind == "wait" and event.seconds is not None for event in seen)


def test_guests_in_every_state_move_unchanged_or_are_listed(at: FakeSite) -> None:
    add = at.nova.add
    add("paused", "PAUSED", 3)
    add("stopped", "SHUTOFF", 4, specs=GPU)
    add("snapshot", task="image_uploading", seconds=100)
    add("suspended", "SUSPENDED", 4)
    add("rescued", "RESCUE")
    add("error", "ERROR")
    add("resized", "VERIFY_RESIZE")
    add("gpu", specs=GPU)
    add("zoned", zone="z-g1")
    add("apart", group="anti-affinity")
    add("peer", group="anti-affinity", host="g2")
    add("stuck", task="rebooting", seconds=1e9)
    add("vtpm", tpm=True)
    add("stopped-vtpm", "SHUTOFF", 4, tpm=True)
    add("other", outcome="refused")
    add("dirty", outcome="cancelled")
    known = {"rescued": "unrescue", "error": "hard-reboot", "resized": "confirmed", "gpu": "PCI", "zoned": "z-g1"}
    known |= {"apart": "anti-affinity", "vtpm": "vTPM"}
    assert {line.split()[0] for line in compute.immovable(at, "g1")} == known.keys()
    assert (at.nova.actions, at.nova.services["g1"]["status"]) == ([], "enabled")
    before = [(each.status, each.power) for each in at.nova.servers.values()]
    left = drain(at)
    assert drain(at) == left, "idempotent"
    assert "not running" in left.pop("suspended")
    running = known | {"stuck": "rebooting", "other": "refused", "dirty": "aborted"}
    assert left.keys() == running.keys() == {line.split()[0] for line in compute.running_guests(at, "g1")}
    assert all(why in left[name].partition("STILL RUNS")[2] for name, why in running.items()), left
    assert [(each.status, each.power) for each in at.nova.servers.values()] == before
    assert at.nova.services["g1"]["disabled_reason"] == GUESTS_REMAIN


def test_an_eviction_stops_only_the_guests_that_cannot_move_otherwise(at, monkeypatch):
    monkeypatch.setattr(run, "require_drainable", lambda *_, **__: None)
    monkeypatch.setattr(run, "_drainable", lambda *_: [compute.Compute()])
    at.nova.add("rescued", "RESCUE")
    at.nova.add("resized", "VERIFY_RESIZE")
    at.nova.add("gpu", specs=GPU)
    at.nova.add("suspended", "SUSPENDED", 4)
    assert [line.split()[0] for line in run.enter(at, "g1").running] == ["gpu", "rescued", "resized"]
    assert run.enter_evicting(at, "g1").running == []
    assert {name: (each.host, each.status) for name, each in at.nova.servers.items()} == {
        "rescued": ("g2", "ACTIVE"),
        "resized": ("g2", "ACTIVE"),
        "gpu": ("g2", "SHUTOFF"),
        "suspended": ("g1", "SUSPENDED"),
    }


@pytest.mark.parametrize("fault", ["full", "down"])
def test_guests_with_nowhere_to_go_are_not_evicted_and_do_not_stop_an_update(at, monkeypatch, fault):
    monkeypatch.setattr(run, "require_drainable", lambda *_, **__: compute.Compute().possible(at, "g1", {}))
    monkeypatch.setattr(run, "_drainable", lambda *_: [compute.Compute()])
    at.nova.add("a")
    if fault == "full":
        at.nova.room["g2"] = 0
    else:
        at.nova.services["g2"]["state"] = "down"
    with pytest.raises(compute.UnmovedError):
        run.enter_evicting(at, "g1")
    assert at.nova.servers["a"].status == "ACTIVE"


def test_an_affinity_group_moves_whole(at: FakeSite) -> None:
    at.nova.add("a", "SHUTOFF", 4, group="affinity")
    at.nova.add("b c", group="affinity")
    assert drain(at) == {}
    assert [name for name, body in at.nova.actions if "force" in str(body)] == ["b"]


@pytest.mark.parametrize("why", ["RESCUE", "room", "nines apply"])
def test_or_stays_whole(at: FakeSite, why: str) -> None:
    at.nova.add("a", group="affinity")
    at.nova.add("b", "RESCUE" if why == "RESCUE" else "ACTIVE", group="affinity")
    at.nova.room["g2"] = 1 if why == "room" else 9
    at.failing.update(["g2"] * (why == "nines apply"))
    assert why in drain(at)["a"]
    assert at.nova.actions == []


@pytest.mark.parametrize("tpm", ["a", "b"])
def test_a_running_guest_with_a_tpm_keeps_its_affinity_group(at: FakeSite, tpm: str) -> None:
    at.nova.add("a b", group="affinity")
    at.nova.servers[tpm].tpm = True
    assert len(compute.immovable(at, "g1")) == 2
    assert (drain(at).keys(), at.nova.actions) == ({"a", "b"}, [])
    at.nova.servers[tpm].status, at.nova.servers[tpm].power = "SHUTOFF", 4
    assert (drain(at), at.nova.hosts()) == ({}, {"a": "g2", "b": "g2"})


def test_tpms_are_read_from_the_running_domains(tmp_path: Path) -> None:
    def listed() -> list[str]:
        return subprocess.check_output(WITH_TPM.argv, env=os.environ | {"NINES_ROOT": str(tmp_path)}, text=True).split()

    assert listed() == []
    (folder := tmp_path / "run/libvirt/qemu").mkdir(parents=True)
    for name, device in (("a", "<tpm model='tpm-tis'>"), ("b", "<nova:name>&lt;tpm x</nova:name>")):
        (folder / f"{name}.xml").write_text(f"<domain>\n    <uuid>{name}</uuid>\n      {device}\n</domain>\n")
    assert listed() == ["a"]


def test_migrations_that_progress_have_no_time_limit(at: FakeSite) -> None:
    at.nova.add("a b", seconds=2200)
    assert drain(at) == {}


def test_a_migration_of_an_earlier_run_is_awaited(at: FakeSite) -> None:
    at.nova.add("a", task="migrating", seconds=1000)
    at.nova.record("a", "live-migration", "running", "g1", "g2")
    assert (drain(at), at.nova.actions) == ({}, [])


def test_a_guest_that_is_arriving_leaves_again(at: FakeSite) -> None:
    at.nova.add("a", task="migrating", host="g2")
    at.nova.record("a", "live-migration", "running", "g2", "g1")
    assert (drain(at), len(at.nova.actions)) == ({}, 1)


@pytest.mark.parametrize(("outcome", "why"), [("stalls", "without progress"), ("error", "status error")])
def test_a_failed_migration_is_named_and_the_others_move(at: FakeSite, outcome: str, why: str) -> None:
    at.nova.add("a", outcome=outcome)
    at.nova.add("b c")
    assert fails(at, rf"a \(a, ACTIVE\): [^;]*{why}$") == "MAINTAIN-MIGRATION-FAILED"
    assert at.nova.hosts() == {"a": "g1", "b": "g2", "c": "g2"}
    assert at.nova.services["g1"]["disabled_reason"] == "nines maintain"


def test_a_migration_that_ignores_its_abort(at: FakeSite) -> None:
    at.nova.add("a", outcome="hangs")
    assert fails(at, "cannot be aborted") == "MAINTAIN-MIGRATION-TIMEOUT"


def test_only_the_cold_migration_of_a_killed_run_is_confirmed(at: FakeSite) -> None:
    at.nova.record("owned", "migration", "pre-migrating", "g1", None)
    for name, power, kind in (("stopped", 4, "migration"), ("running", 1, "migration"), ("owned", 4, "resize")):
        at.nova.add(name, "VERIFY_RESIZE", power, host="g2")
        at.nova.record(name, kind, "finished", "g1", "g2")
    assert drain(at).keys() == {"running", "owned"}
    assert at.nova.actions == [("stopped", {"confirmResize": None})]
    with pytest.raises(NinesError, match=r"owned .* neither confirmed") as caught:
        compute.require_removable(at, "g1")
    assert caught.value.code == "MAINTAIN-GUEST-STUCK"


@pytest.mark.parametrize(("state", "tried"), [("up", ["a", "b"]), ("down", [])])
def test_stopped_guests_that_cannot_migrate_are_listed(at: FakeSite, state: str, tried: list[str]) -> None:
    at.nova.room["g2"], at.nova.services["g2"]["state"] = 0, state
    at.nova.add("a b", "SHUTOFF", 4)
    assert [*drain(at)] == ["a", "b"]
    assert [name for name, _ in at.nova.actions] == tried


def test_libvirt_says_what_runs(at: FakeSite) -> None:
    at.strays.append("stray")
    assert "STILL RUNS" in drain(at)["stray"]
    assert len(compute.running_guests(at, "g1")) == 1
    at.failing.add("g1")
    assert [*drain(at)] == ["libvirt"]
    with pytest.raises(HostError):
        compute.running_guests(at, "g1")


def test_refused_without_another_compute_host(at: FakeSite) -> None:
    at.nova.services["g2"]["state"] = "down"
    at.nova.add("a")
    assert fails(at, "1 guests") == "MAINTAIN-NO-COMPUTE-HOST"
    assert at.nova.services["g1"]["status"] == "enabled"


def test_refused_when_disabled_for_another_reason(at: FakeSite) -> None:
    at.nova.services["g1"] |= {"status": "disabled", "disabled_reason": "broken fan"}
    compute.disable(at, "g1")
    assert fails(at, "broken fan") == "MAINTAIN-ALREADY-DISABLED"
