"""OSDs of a host that was removed from the cloud file but still runs."""

from __future__ import annotations

import sys
from typing import Any

import pytest

from fournines.services.ceph.onhost import ceph_retire


class Osds:
    """A fake OSD map that refuses to purge an OSD that is up."""

    def __init__(self) -> None:
        self.up = {0: True, 1: True, 2: False}
        self.hosts = {"s1": 0, "s4": 1}

    def __enter__(self) -> Osds:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def must(self, prefix: str, **words: Any) -> Any:
        if prefix == "osd dump":
            return {"osds": [{"osd": osd} for osd in self.up]}
        if prefix == "osd tree":
            return {
                "nodes": [
                    {"name": name, "type": "host", "children": [*{osd} & {*self.up}]}
                    for name, osd in self.hosts.items()
                ]
            }
        if prefix == "osd crush rm":
            del self.hosts[words["name"]]
        elif prefix == "osd stop":
            self.up.update(dict.fromkeys(map(int, words["ids"]), False))
        elif prefix == "osd purge-actual":
            assert not self.up.pop(words["id"]), "osd.1 is not `down`."
        return None


class Leaving(Osds):
    """s1 has osd.0, s4 has osd.1, and s5, which is off, osd.2."""

    def __init__(self, *, drained: bool) -> None:
        super().__init__()
        self.drained = drained

    def must(self, prefix: str, **words: Any) -> Any:
        if prefix == "osd dump":
            return {"osds": [{"osd": osd, "up": up, "in": not self.drained or osd == 0} for osd, up in self.up.items()]}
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
    ("drained", "hosts", "found"),
    [(False, "s1", True), (True, "s1", False), (False, "s1,s4", False)],
    ids=["host with data", "drained host", "only a disk was removed"],
)
def test_a_running_host_must_be_drained_before_removal(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], drained: bool, hosts: str, found: bool
) -> None:
    monkeypatch.setattr(ceph_retire, "Cluster", lambda: Leaving(drained=drained))
    monkeypatch.setattr(sys, "argv", ["ceph_retire.py", "stranded", "0", hosts])
    assert ceph_retire.main() == (0 if found else 1)
    output = capsys.readouterr().out
    assert ("s4" in output) == found
    assert "s5" not in output


def test_osds_are_stopped_before_they_are_purged(monkeypatch: pytest.MonkeyPatch) -> None:
    osds = Osds()
    monkeypatch.setattr(ceph_retire, "Cluster", lambda: osds)
    monkeypatch.setattr(sys, "argv", ["ceph_retire.py", "forget", "0"])
    assert ceph_retire.main() == 0
    assert (osds.up, osds.hosts) == ({0: True}, {"s1": 0})
