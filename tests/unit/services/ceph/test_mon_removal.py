"""Removing monitors from the monmap and letting them rejoin, without ever losing quorum."""

from __future__ import annotations

from typing import Any

import pytest

from fournines.services.ceph.onhost import ceph_mon_retire


class Mons:
    """Fake monitors; `ok-to-rm` follows Ceph's rule."""

    def __init__(self, known: str, working: str) -> None:
        self.known, self.working = known.split(), working.split()
        self.removed: list[str] = []

    def __call__(self, timeout: float) -> Mons:
        return self

    def __enter__(self) -> Mons:
        if not self.majority(self.known):
            raise TimeoutError("error connecting to the cluster")
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def majority(self, known: list[str]) -> bool:
        return len(set(known) & set(self.working)) > len(known) // 2

    def must(self, prefix: str, **words: Any) -> Any:
        if prefix == "mon rm":
            self.known.remove(words["name"])
            self.removed.append(words["name"])
            assert self.majority(self.known), "quorum was lost"
            return None
        mons = [{"name": name} for name in self.known]
        return {"mon dump": {"mons": mons}, "quorum_status": {"quorum_names": self.working}}[prefix]

    def ask(self, prefix: str, **words: Any) -> tuple[int, Any, str]:
        assert prefix == "mon ok-to-rm"
        return (0 if self.majority([name for name in self.known if name != words["id"]]) else -16), None, ""


@pytest.mark.parametrize(
    ("known", "working", "wanted", "removed"),
    [
        ("s1 s2 s3", "s1 s2 s3", "s1,s2,s3", ""),
        ("s1 s2 s3", "s1 s2", "s1,s2,s3", ""),
        # s3 died and s4 replaces it.
        ("s1 s2 s3 s4", "s1 s2 s4", "s1,s2,s4", "s3"),
        # All replaced at once: the dead first.
        ("s1 s2 s3 s4 s5 s6", "s1 s2 s4 s5 s6", "s4,s5,s6", "s3 s1 s2"),
        # Without s3, which still works, s1 would be alone.
        ("s1 s2 s3", "s1 s3", "s1,s2", ""),
        # No quorum. The restart that follows may restore it.
        ("s1 s2 s3 s4", "s1 s2", "s1,s2,s4", ""),
    ],
)
def test_unwanted_monitors_are_removed_while_quorum_holds(
    monkeypatch: pytest.MonkeyPatch, known: str, working: str, wanted: str, removed: str
) -> None:
    mons = Mons(known, working)
    monkeypatch.setattr(ceph_mon_retire, "Cluster", mons)
    assert ceph_mon_retire.main("forgotten", wanted) == (1 if removed else 0)
    assert mons.removed == []
    assert ceph_mon_retire.main("forget", wanted) == 0
    assert mons.removed == removed.split()
    assert ceph_mon_retire.main("forgotten", wanted) == 0


def test_a_returning_monitor_needs_a_new_store(monkeypatch: pytest.MonkeyPatch, tmp_path: Any) -> None:
    """Only if a quorum confirms that it is not in the monmap."""
    monkeypatch.setattr(ceph_mon_retire, "HOME", str(tmp_path))
    monkeypatch.setattr(ceph_mon_retire, "SOCKETS", str(tmp_path))
    monkeypatch.setattr(ceph_mon_retire, "Cluster", Mons("s1 s2 s4", "s1 s2"))
    assert ceph_mon_retire.main("welcome", "s3") == 0, "it has no store yet"
    for name in ("s3", "s4"):
        (tmp_path / f"ceph-{name}").mkdir()
        (tmp_path / f"ceph-{name}/done").touch()
    assert ceph_mon_retire.main("welcome", "s3") == 1
    assert ceph_mon_retire.main("welcome", "s4") == 0
    monkeypatch.setattr(ceph_mon_retire, "Cluster", Mons("s1 s2 s4", "s1"))
    assert ceph_mon_retire.main("welcome", "s3") == 0, "no quorum confirms the removal"


@pytest.mark.parametrize(
    ("working", "name", "recreated"), [("s1", "s3", []), ("s1 s2", "s4", []), ("s1 s2", "s3", ["s3"])]
)
def test_no_store_is_recreated_without_a_quorums_word(monkeypatch, tmp_path, working, name, recreated) -> None:
    """The step also runs after its check timed out, as when all monitors are stopped."""
    found: list[str] = []
    (tmp_path / f"ceph-{name}").mkdir()
    (tmp_path / f"ceph-{name}/done").touch()
    for key, value in {"HOME": tmp_path, "SOCKETS": tmp_path, "recreate_store": found.append}.items():
        monkeypatch.setattr(ceph_mon_retire, key, value)
    monkeypatch.setattr(ceph_mon_retire, "Cluster", Mons("s1 s2 s4", working))
    assert (ceph_mon_retire.main("renew", name), found) == (0, recreated)
