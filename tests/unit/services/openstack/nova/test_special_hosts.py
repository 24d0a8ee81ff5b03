"""Pinned CPUs, huge pages and PCI devices: the keys, and what they add to the files (tests/golden/compute)."""

from __future__ import annotations

import difflib
import json
import os
import sqlite3
import subprocess
import sys
from pathlib import Path

import pytest
from edited_cloud import edited, refused, with_compute

from fournines.model.resources import Absent, File
from fournines.services import catalogue
from fournines.services.openstack.nova import huge_pages, pinning

GOLDEN = Path(__file__).parents[4] / "golden/compute"
GPU = {
    "cpu_model": "host-passthrough",
    "cpu_allocation_ratio": 2,
    "reserved_memory_megabytes": 8192,
    "dedicated_cpus": "8-31, ^16",
    "shared_cpus": "2-7",
    "huge_pages": {"size": "1GB", "count": 128},
    "pci_devices": [
        {"alias": "a100", "vendor_id": "0x10DE", "product_id": "20b5", "type": "type-PF"},
        {"alias": "nvme", "address": "3b:00.0"},
    ],
}
A100 = "{alias: a100, vendor_id: 10de, product_id: 20b5}"


def files(cloud, vault, service, host):
    resources = catalogue()[service].resources(cloud, cloud.host(host), vault)
    return {each.path: each.content for each in resources if isinstance(each, File) and each.path.startswith("/etc")}


@pytest.mark.parametrize(("service", "host"), [("nova", "ctl1"), ("nova-compute", "cmp1"), ("nova-compute", "cmp2")])
def test_the_changes_are_as_approved(vault, service, host):
    plain = edited()
    before, after = (files(cloud, vault, service, host) for cloud in (plain, with_compute(plain, cmp1=GPU)))
    lines = []
    for path, content in after.items():
        diff = list(difflib.unified_diff(before.get(path, "").splitlines(), content.splitlines(), n=0))[2:]
        lines += [path, *(line for line in diff if line[0] != "@" and line[1:])] if diff else []
    if os.environ.get("NINES_UPDATE_GOLDEN"):
        GOLDEN.mkdir(exist_ok=True)
        (GOLDEN / f"{host}.diff").write_text("\n".join([*lines, ""]))
    assert lines == (GOLDEN / f"{host}.diff").read_text().splitlines()


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("dedicated_cpus: 7-4", "FILE-BAD-VALUE"),
        ("dedicated_cpus: '4,^4'", "FILE-BAD-VALUE"),
        ('shared_cpus: "1\\ndebug = true"', "FILE-BAD-VALUE"),
        ("shared_cpus: ''", "FILE-BAD-VALUE"),
        ("dedicated_cpus: 4-7, shared_cpus: 0-4", "FILE-SERVICE-CONFIG"),
        ("huge_pages: {size: 4M, count: 1}", "FILE-UNKNOWN-NAME"),
        ("huge_pages: {size: 1G}", "FILE-MISSING-KEY"),
        ("huge_pages: {size: 1G, count: 250}", "FILE-SERVICE-CONFIG"),
        ("pci_devices: [{alias: a, vendor_id: 10de}]", "FILE-BAD-VALUE"),
        ("pci_devices: [{alias: 'a:1', address: '3b:00.0'}]", "FILE-BAD-VALUE"),
        ("pci_devices: [{alias: a, address: '3b:20.0'}]", "FILE-BAD-VALUE"),
        (f"pci_devices: [{A100}, {{alias: b, address: '3b:00.0'}}]", "FILE-SERVICE-CONFIG"),
        (f"pci_devices: [{A100}, {{alias: a100, address: '3b:00.0', type: type-VF}}]", "FILE-SERVICE-CONFIG"),
    ],
)
def test_bad_options_are_refused(options, code):
    assert {each.code for each in refused(f"services.nova-compute={{{options}}}").failures} == {code}


@pytest.mark.parametrize("key", ["huge_pages", "pci_devices"])
def test_a_lab_refuses_what_it_cannot_build(cloud, key):
    complaints = catalogue()["nova-compute"].validate(with_compute(cloud, g1={key: GPU[key]}))
    assert {each.loc for each in complaints} == {("hosts", "g1", "services", "nova-compute", key)}


def test_removing_huge_pages_removes_their_files():
    plain = edited()
    written = huge_pages.resources(with_compute(plain, cmp1=GPU), plain.host("cmp1"))
    removed = {each.path for each in huge_pages.resources(plain, plain.host("cmp1")) if isinstance(each, Absent)}
    assert {each.path for each in written if isinstance(each, File)} < removed


@pytest.mark.parametrize(("cpus", "blocked"), [("0", False), ("0,9999", True)])
def test_a_cpu_that_is_not_online_blocks(cpus, blocked):
    check = next(iter(pinning.preflight_checks(with_compute(edited(), cmp1={"shared_cpus": cpus})))).found
    done = subprocess.run([sys.executable, *check.argv[1:]], input=check.stdin, capture_output=True, text=True)
    assert (done.returncode == 0, "9999" in done.stdout, done.stderr) == (blocked, blocked, "")


@pytest.mark.parametrize(
    ("options", "blocked"),
    [({"dedicated_cpus": "1", "shared_cpus": "0"}, []), ({}, ["1 pinned"]), ({"dedicated_cpus": "1"}, ["2 unpinned"])],
)
def test_a_set_that_guests_use_cannot_be_removed(options, blocked):
    database = sqlite3.connect(":memory:")
    database.create_function("CONCAT", -1, lambda *parts: "".join(map(str, parts)))
    database.create_function("SUBSTRING_INDEX", 3, lambda text, separator, _: text.split(separator)[0])
    database.executescript("""
        ATTACH ':memory:' AS placement;
        CREATE TABLE placement.resource_classes (id, name);
        CREATE TABLE placement.resource_providers (id, name);
        CREATE TABLE placement.allocations (resource_provider_id, resource_class_id);
        INSERT INTO placement.resource_classes VALUES (0, 'VCPU'), (1, 'MEMORY_MB'), (17, 'PCPU');
        INSERT INTO placement.resource_providers VALUES (1, 'cmp1.example.net'), (2, 'cmp2');
        INSERT INTO placement.allocations VALUES (1, 0), (1, 0), (1, 1), (1, 17), (2, 0);
    """)
    obstacles = [each for each in pinning.preflight_checks(with_compute(edited(), cmp1=options)) if each.host == "ctl1"]
    rows = [row for each in obstacles for (row,) in database.execute(json.loads(each.found.stdin)["query"])]
    database.close()
    assert [" ".join(row.split()[2:4]) for row in rows] == blocked
