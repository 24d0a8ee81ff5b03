"""Capacity for evacuation, and memory for the controllers' daemons."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import pytest

from fournines.design.checks import Finding

Findings = Callable[..., Sequence[Finding]]
Modified = Callable[..., str]


def test_the_good_design_has_enough_capacity(good: str, findings: Findings) -> None:
    for code in ("CAPACITY-GUESTS", "CAPACITY-ONE-COMPUTE", "CAPACITY-UNKNOWN"):
        assert not findings(good, code)


# Each of the three racks has 2 x 32 cores at 4 vCPUs each, and 2 x (256 - 4 - 12.8) GB.
@pytest.mark.parametrize(
    ("old", "fits", "too_many", "values"),
    [
        ("guest_vcpus: 300", 512, 513, ("513 vCPUs", "rack r1", "512 of 768")),
        ("guest_memory_gigabytes: 800", 956, 957, ("957 GB", "rack r1", "956.8 of")),
    ],
)
def test_rack_that_cannot_be_evacuated(
    modified: Modified, findings: Findings, old: str, fits: int, too_many: int, values: tuple[str, ...]
) -> None:
    key = old.split(":")[0]
    assert not findings(modified((old, f"{key}: {fits}")), "CAPACITY-GUESTS")
    (found,) = findings(modified((old, f"{key}: {too_many}")), "CAPACITY-GUESTS")
    assert (found.severity, found.subject, found.loc) == ("warning", "rack r1", ("load", key))
    assert all(value in found.why for value in values)


# A host has 32 cores at 4 vCPUs each.
@pytest.mark.parametrize(("vcpus", "severity"), [(640, "warning"), (641, "error")])
def test_host_that_cannot_be_evacuated(modified: Modified, findings: Findings, vcpus: int, severity: str) -> None:
    (found,) = findings(modified(("guest_vcpus: 300", f"guest_vcpus: {vcpus}")), "CAPACITY-GUESTS")
    assert (found.severity, found.subject) == (severity, "rack r1")


def test_reserved_memory_and_allocation_ratio_come_from_the_cloud_file(modified: Modified, findings: Findings) -> None:
    more = ("services:\n", "services:\n  nova-compute: {cpu_allocation_ratio: 2, reserved_memory_megabytes: 65536}\n")
    (found,) = findings(modified(more), "CAPACITY-GUESTS")
    assert "256 of 384" in found.why
    assert "768 of 1152" in found.why


def test_guests_that_exceed_total_capacity(modified: Modified, findings: Findings) -> None:
    (found,) = findings(modified(("guest_vcpus: 300", "guest_vcpus: 900")), "CAPACITY-GUESTS")
    assert found.subject == "compute hosts"
    assert all(value in found.why for value in ("900 vCPUs", "6 hosts", "768"))


def test_with_one_rack_the_failure_domain_is_a_host(good: str, findings: Findings) -> None:
    text = good.replace("roles: [compute]\n    rack: r2", "roles: [compute]\n    rack: r1")
    text = text.replace("roles: [compute]\n    rack: r3", "roles: [compute]\n    rack: r1")
    assert not findings(text.replace("guest_vcpus: 300", "guest_vcpus: 640"), "CAPACITY-GUESTS")
    (found,) = findings(text.replace("guest_vcpus: 300", "guest_vcpus: 641"), "CAPACITY-GUESTS")
    assert found.subject == "host cmp1"


def test_one_compute_host(good: str, findings: Findings) -> None:
    (found,) = findings(one_compute(good), "CAPACITY-ONE-COMPUTE")
    assert (found.severity, found.subject, found.loc) == ("warning", "host cmp1", ("hosts", "cmp1", "roles"))
    assert not findings(one_compute(good).replace("guest_vcpus: 300", "guest_vcpus: 128"), "CAPACITY-ONE-COMPUTE")[1:]


# 4 GB, plus 1.25 times the 8 GB buffer pool.
@pytest.mark.parametrize(("has", "found"), [(13, 1), (14, 0)])
def test_a_database_larger_than_its_host(modified: Modified, findings: Findings, has: int, found: int) -> None:
    text = modified(
        ("services:\n", "services:\n  galera: {buffer_pool_megabytes: 8192}\n"),
        ("  ctl[1-3]:\n", f"  ctl[1-3]:\n    memory_gigabytes: {has}\n"),
    )
    reported = findings(text, "CAPACITY-DAEMONS")
    assert [each.subject for each in reported] == ["ctl1, ctl2 and ctl3"] * found
    assert all("14 GB" in each.why and f"{has} GB" in each.why for each in reported)


def test_one_compute_host_in_a_zone(modified: Modified, findings: Findings) -> None:
    zones = "".join(f"  r{n}: {{feeds: [a, b], switches: [s1, s2], zone: z{min(n, 2)}}}\n" for n in (1, 2, 3))
    apart = ("  r[1-3]: {feeds: [a, b], switches: [s1, s2]}\n", zones)
    assert not findings(modified(apart), "CAPACITY-ONE-COMPUTE")
    alone = ("  cmp[1-2]:", "  cmp[1-1]:"), ("[41-42]", "[41-41]")
    (found,) = findings(modified(apart, *alone), "CAPACITY-ONE-COMPUTE")
    assert (found.subject, found.loc) == ("zone z1", ("racks", "r1", "zone"))
    assert not findings(modified(*alone), "CAPACITY-ONE-COMPUTE")


def one_compute(good: str) -> str:
    first, _, rest = good.partition("  cmp[3-4]:")
    return (first + rest[rest.index("load:") :]).replace("cmp[1-2]", "cmp[1-1]").replace("[41-42]", "[41-41]")


def test_missing_inputs_are_reported(modified: Modified, findings: Findings) -> None:
    (found,) = findings(modified(("guest_vcpus: 300, ", ""), ("    memory_gigabytes: 256\n", "")), "CAPACITY-UNKNOWN")
    assert (found.severity, found.loc) == ("note", ("load",))
    assert "load.guest_vcpus; memory_gigabytes of cmp[1-6]" in found.why
