"""Tempest's smoke tests, scenarios and tests of optional features pass, and leave the cloud as it was."""

from __future__ import annotations

import math
import os
from contextlib import closing

import pytest
from running_lab import RunningLab

from fournines.clients.start import external
from fournines.clients.verify.client import Client, clients

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(4200),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def inventory(at: Client) -> dict[str, set[str]]:
    """The IDs in all projects, read with the SDK rather than with the code that cleans up."""
    identity, compute, network, storage = at.sdk.identity, at.sdk.compute, at.sdk.network, at.sdk.block_storage
    listings = {
        **{name: getattr(identity, name)() for name in ("projects", "users", "domains", "roles", "groups", "regions")},
        **{name: getattr(network, name)() for name in ("networks", "subnets", "routers", "ips", "security_groups")},
        **{name: getattr(storage, name)(all_projects=True) for name in ("volumes", "snapshots", "backups")},
        "services": identity.services(),
        "servers": compute.servers(all_projects=True),
        "flavors": compute.flavors(is_public=None),
        "aggregates": compute.aggregates(),
        "volume types": storage.types(),
        "images": at.sdk.image.images(),
    }
    return {name: {each.id for each in items} for name, items in listings.items()}


def test_smoke_passes_and_leaves_nothing(lab: RunningLab):
    with closing(clients(lab.cloud, lab.state.vault(), math.inf, 120)()) as at:
        external.ensure(at)
        before = inventory(at)
        found = lab.json("verify", "--tempest", timeout=3600, exits=(0, 1))
        after = inventory(at)
    assert {each["id"]: each["reason"] for each in found["tests"] if each["status"] == "failed"} == {}
    passed = {each["id"].rpartition(".")[2] for each in found["tests"] if each["status"] == "passed"}
    assert passed >= {"test_server_basic_ops", "test_network_basic_ops", "test_schedule_to_all_nodes"}
    assert (found["leftovers"], found["ok"]) == ([], True)
    assert after == before
    assert not (lab.state.folder / "tempest/private").exists()


def test_image_import_and_multi_attach_pass(lab: RunningLab):
    """With several controllers, an import may also reach one that did not stage the data."""
    wanted = {
        "test_image_glance_direct_import",
        "test_list_get_volume_attachments_multiattach",
        "test_boot_from_multiattach_volume",
        "test_volume_retype_multiattach",
    }
    found = lab.json("verify", "--tempest", rf"\.({'|'.join(sorted(wanted))})\b", timeout=3600, exits=(0, 1))
    results = {each["id"].rpartition(".")[2]: each["status"] for each in found["tests"]}
    assert results == dict.fromkeys(wanted, "passed"), [each["reason"] for each in found["tests"]]
    assert (found["leftovers"], found["ok"]) == ([], True)
