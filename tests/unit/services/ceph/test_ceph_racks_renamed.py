"""A rack that is renamed in the cloud file keeps its CRUSH bucket."""

from __future__ import annotations

from typing import Any

import pytest

from fournines.services.ceph.onhost import ceph_ensure


class Tree:
    """s1 and s2 in r1, s3 in r2; r3 is empty."""

    def must(self, prefix: str) -> Any:
        assert prefix == "osd tree"
        racks = {"r1": ["s1", "s2"], "r2": ["s3"], "r3": []}
        ids = {name: -number for number, name in enumerate(["s1", "s2", "s3", *racks], 2)}
        nodes: list[Any] = [
            {"id": ids[host], "name": host, "type": "host", "children": []} for host in ("s1", "s2", "s3")
        ]
        nodes += [
            {"id": ids[rack], "name": rack, "type": "rack", "children": [ids[host] for host in hosts]}
            for rack, hosts in racks.items()
        ]
        return {
            "nodes": [{"id": -1, "name": "default", "type": "root", "children": [ids[rack] for rack in racks]}, *nodes]
        }


@pytest.mark.parametrize(
    ("wanted", "renamed"),
    [
        ({"s1": "r1", "s2": "r1", "s3": "r2"}, []),
        ({"s1": "east", "s2": "east", "s3": "r2"}, [("r1", "east")]),
        ({"s1": "east", "s2": "east", "s3": "west"}, [("r1", "east"), ("r2", "west")]),
        # Two racks merge: the hosts of the second move into the first one's bucket.
        ({"s1": "hall", "s2": "hall", "s3": "hall"}, [("r1", "hall")]),
        # Not renames: these hosts moved to other racks.
        ({"s1": "east", "s2": "r1", "s3": "r2"}, []),
        ({"s1": "r2", "s2": "r2", "s3": "r2"}, []),
        ({"s1": "r2", "s2": "r2", "s3": "r1"}, []),
        ({}, []),
    ],
)
def test_a_bucket_is_renamed_only_when_all_its_hosts_follow(
    wanted: dict[str, str], renamed: list[tuple[str, str]]
) -> None:
    tree: Any = Tree()
    commands = [command for _, _, command, _ in ceph_ensure.racks(tree, wanted)]
    assert [(command["srcname"], command["dstname"]) for command in commands] == renamed
