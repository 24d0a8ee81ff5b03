"""OSDs of a host that left the spec, and still runs."""

from __future__ import annotations

import sys
from typing import Any

import pytest

from fournines.services.ceph.onhost import ceph_retire


class Osds:
    """A cluster's map of OSDs, which forgets none that is up."""

    def __init__(self) -> None:
        self.up = {0: True, 1: True, 2: False}

    def __enter__(self) -> Osds:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def must(self, prefix: str, **words: Any) -> Any:
        if prefix == "osd dump":
            return {"osds": [{"osd": osd} for osd in self.up]}
        if prefix == "osd stop":
            self.up.update(dict.fromkeys(map(int, words["ids"]), False))
        elif prefix == "osd purge-actual":
            assert not self.up.pop(words["id"]), "osd.1 is not `down`."
        return None


class Leaving(Osds):
    """s1 has osd.0, s4 has osd.1, and s5, which is off, osd.2."""

    def __init__(self, *, emptied: bool) -> None:
        super().__init__()
        self.emptied = emptied

    def must(self, prefix: str, **words: Any) -> Any:
        if prefix == "osd dump":
            return {"osds": [{"osd": osd, "up": up, "in": not self.emptied or osd == 0} for osd, up in self.up.items()]}
        if prefix == "osd tree":
            hosts = [
                {"id": -2 - osd, "name": f"s{(1, 4, 5)[osd]}", "type": "host", "children": [osd]} for osd in self.up
            ]
            root = {"id": -1, "name": "default", "type": "root", "children": [host["id"] for host in hosts]}
            return {"nodes": [root, *hosts, *({"id": osd, "name": f"osd.{osd}", "type": "osd"} for osd in self.up)]}
        assert prefix == "pg dump"
        return {"pg_stats": [{"up": [0], "acting": [0], "state": "active+clean"}]}

    def ask(self, prefix: str, **words: Any) -> tuple[int, Any, str]:
        return 0, None, ""


@pytest.mark.parametrize(
    ("emptied", "hosts", "found"),
    [(False, "s1", True), (True, "s1", False), (False, "s1,s4", False)],
    ids=["a host with data", "an empty one", "only its disk left"],
)
def test_a_host_that_runs_is_emptied_while_others_let_it_in(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], emptied: bool, hosts: str, found: bool
) -> None:
    monkeypatch.setattr(ceph_retire, "Cluster", lambda: Leaving(emptied=emptied))
    monkeypatch.setattr(sys, "argv", ["ceph_retire.py", "stranded", "0", hosts])
    assert ceph_retire.main() == (0 if found else 1)
    told = capsys.readouterr().out
    assert ("s4" in told) == found
    assert "s5" not in told


def test_they_are_stopped_before_they_are_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    osds = Osds()
    monkeypatch.setattr(ceph_retire, "Cluster", lambda: osds)
    monkeypatch.setattr(sys, "argv", ["ceph_retire.py", "forget", "0", "host", "3"])
    assert ceph_retire.main() == 0
    assert osds.up == {0: True}
