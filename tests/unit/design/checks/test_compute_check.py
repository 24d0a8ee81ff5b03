"""Findings about special compute hosts, and about IPMI."""

import pytest
from edited_cloud import edited, with_compute

from fournines.design.checks import Design, catalogue

GPU = {"pci_devices": [{"alias": "a100", "vendor_id": "10de", "product_id": "20b5"}]}
PINNED = {"dedicated_cpus": "8-31"}
HUGE = {"huge_pages": {"size": "1G", "count": 200}}
PASSTHROUGH = "services.nova-compute.cpu_model=host-passthrough"
ALL = [f"cmp{number}" for number in range(1, 7)]


def found(check, *changes, **hosts):
    design = Design(with_compute(edited(*changes), **hosts))
    return sorted((each.code, each.subject) for each in catalogue()[check].check(design))


@pytest.mark.parametrize(
    ("hosts", "expected"),
    [
        ({}, []),
        ({"cmp1": GPU}, [("COMPUTE-LONE", "host cmp1"), ("COMPUTE-PCI", "cmp1")]),
        ({"cmp1": GPU, "cmp3": GPU}, [("COMPUTE-PCI", "cmp1 and cmp3")]),
        ({"cmp1": PINNED | HUGE, "cmp3": PINNED | HUGE}, []),
        ({"cmp1": PINNED | HUGE, "cmp3": PINNED}, [("COMPUTE-LONE", "host cmp1")]),
        (dict.fromkeys(ALL[1:], PINNED), [("COMPUTE-LONE", "host cmp1")]),
        ({"cmp1": HUGE, "cmp3": HUGE}, [("COMPUTE-HUGE-PAGES", "cmp1 and cmp3")]),
        ({"cmp1": {"cpu_model": "host-passthrough"}}, [("COMPUTE-CPU-MIXED", "compute hosts")]),
    ],
)
def test_special_hosts(hosts, expected):
    assert found("compute", **hosts) == expected


def test_a_peer_in_another_zone_does_not_count():
    both = PINNED | {"shared_cpus": "2-7"}
    assert found("compute", "racks.r1.zone=east", cmp1=both, cmp3=both) == [("COMPUTE-LONE", "host cmp1")]


def test_host_passthrough_needs_identical_hosts():
    assert found("compute", PASSTHROUGH) == []
    assert found("compute", PASSTHROUGH, "hosts.cmp1.cores=64") == [("COMPUTE-CPU-MIXED", "compute hosts")]


@pytest.mark.parametrize(
    ("key", "options", "fits"),
    [
        # Four hosts remain without a rack.
        ("guest_vcpus", PINNED, 4 * 24),
        ("guest_vcpus", PINNED | {"shared_cpus": "2-7", "cpu_allocation_ratio": 2}, 4 * (24 + 6 * 2)),
        ("guest_memory_gigabytes", HUGE | {"ram_allocation_ratio": 2, "reserved_memory_megabytes": 6144}, 4 * 300),
    ],
)
def test_dedicated_resources_are_not_overcommitted(key, options, fits):
    hosts = dict.fromkeys(ALL, options)
    assert found("capacity", f"load.{key}={fits}", **hosts) == []
    assert found("capacity", f"load.{key}={fits + 1}", **hosts) == [("CAPACITY-GUESTS", "rack r1")]


@pytest.mark.parametrize(("address", "exposed"), [("10.20.9.11", False), ("10.20.0.111", True), ("203.0.113.9", True)])
def test_ipmi_belongs_on_a_network_of_its_own(address, exposed):
    moved = f"hosts.ctl1.bmc.address={address}"
    assert "FENCE-IPMI" not in dict(found("fencing", moved))
    findings = found("fencing", moved, "hosts.ctl1.bmc.protocol=ipmi", "hosts.ctl1.bmc.system=")
    assert (("FENCE-IPMI", "BMC of ctl1") in findings) == exposed
