"""The controllers' caches stay coherent."""

from __future__ import annotations

import json
import os
from typing import Any

import pytest
from running_lab import RunningLab

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

UPDATE_AND_READ = """
import json, sys, urllib.request
token, project, *servers = sys.argv[1:]

def ask(server, method="GET", body=None):
    headers = {"X-Auth-Token": token, "Content-Type": "application/json"}
    url, data = f"http://{server}/v3/projects/{project}", body and json.dumps(body).encode()
    with urllib.request.urlopen(urllib.request.Request(url, data, headers, method=method), timeout=60) as answer:
        return json.load(answer)["project"]["description"]

seen = [ask(server) for server in servers]
for turn in range(9):
    ask(servers[turn % len(servers)], "PATCH", {"project": {"description": str(turn)}})
    seen += [ask(server) for server in servers]
print(json.dumps(seen))
"""
"""Updates a project through each Keystone in turn, and reads it from all of them after every update."""


def test_an_update_invalidates_every_keystones_cache(lab: RunningLab, sdk: Any):
    """Without invalidation, two of three responses are stale until their entries expire."""
    keystone = lab.cloud.services["keystone"]
    servers = [f"{host.management}:{keystone.endpoints[0].port}" for host in keystone.hosts]
    project = sdk.identity.create_project(name="test-caches", description="new")
    try:
        descriptions = json.loads(
            lab.on("c1", "python3", "-", sdk.auth_token, project.id, *servers, stdin=UPDATE_AND_READ)
        )
    finally:
        sdk.identity.delete_project(project)
    assert descriptions == ["new"] * len(servers) + [str(turn) for turn in range(9) for _ in servers]
