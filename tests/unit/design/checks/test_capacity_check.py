"""Room for the guests of what is lost."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import pytest

from fournines.design.checks import Finding

Findings = Callable[..., Sequence[Finding]]
Spoilt = Callable[..., str]


def test_the_good_design_has_room(good: str, findings: Findings) -> None:
    for code in ("CAPACITY-GUESTS", "CAPACITY-ONE-COMPUTE", "CAPACITY-UNKNOWN"):
        assert not findings(good, code)


# A rack of three has 2 x 32 cores at 4 vCPUs each, and 2 x (256 - 4 - 12.8) GB.
@pytest.mark.parametrize(
    ("old", "fits", "too_many", "told"),
    [
        ("guest_vcpus: 300", 512, 513, "513 vCPUs, and without rack r1 there is room for 512 of 768"),
        ("guest_memory_gigabytes: 800", 956, 957, "957 GB of memory, and without rack r1 there is room for 956.8"),
    ],
)
def test_guests_of_a_rack_that_fit_nowhere(
    spoilt: Spoilt, findings: Findings, old: str, fits: int, too_many: int, told: str
) -> None:
    key = old.split(":")[0]
    assert not findings(spoilt((old, f"{key}: {fits}")), "CAPACITY-GUESTS")
    (found,) = findings(spoilt((old, f"{key}: {too_many}")), "CAPACITY-GUESTS")
    assert (found.severity, found.subject, found.loc) == ("warning", "rack r1", ("load", key))
    assert told in found.why


# A host has 32 cores at 4 vCPUs each.
@pytest.mark.parametrize(("vcpus", "severity"), [(640, "warning"), (641, "error")])
def test_guests_of_a_host_that_fit_nowhere(spoilt: Spoilt, findings: Findings, vcpus: int, severity: str) -> None:
    (found,) = findings(spoilt(("guest_vcpus: 300", f"guest_vcpus: {vcpus}")), "CAPACITY-GUESTS")
    assert (found.severity, found.subject) == (severity, "rack r1")


def test_what_the_host_keeps_and_the_ratio_are_those_of_the_spec(spoilt: Spoilt, findings: Findings) -> None:
    more = ("services:\n", "services:\n  nova-compute: {cpu_allocation_ratio: 2, reserved_memory_megabytes: 65536}\n")
    (found,) = findings(spoilt(more), "CAPACITY-GUESTS")
    assert "room for 256 of 384" in found.why
    assert "room for 768 of 1152" in found.why


def test_guests_that_do_not_even_fit_into_all(spoilt: Spoilt, findings: Findings) -> None:
    (found,) = findings(spoilt(("guest_vcpus: 300", "guest_vcpus: 900")), "CAPACITY-GUESTS")
    assert found.subject == "compute hosts"
    assert "all 6 together have room for 768" in found.why


def test_in_one_rack_a_host_is_what_may_be_lost(good: str, findings: Findings) -> None:
    text = good.replace("roles: [compute]\n    rack: r2", "roles: [compute]\n    rack: r1")
    text = text.replace("roles: [compute]\n    rack: r3", "roles: [compute]\n    rack: r1")
    assert not findings(text.replace("guest_vcpus: 300", "guest_vcpus: 640"), "CAPACITY-GUESTS")
    (found,) = findings(text.replace("guest_vcpus: 300", "guest_vcpus: 641"), "CAPACITY-GUESTS")
    assert found.subject == "host cmp1"


def test_one_compute_host(good: str, findings: Findings) -> None:
    (found,) = findings(one_compute(good), "CAPACITY-ONE-COMPUTE")
    assert (found.severity, found.subject, found.loc) == ("warning", "host cmp1", ("hosts", "cmp1", "roles"))
    assert not findings(one_compute(good).replace("guest_vcpus: 300", "guest_vcpus: 128"), "CAPACITY-ONE-COMPUTE")[1:]


# 4 GB, and a quarter more than 8 GB.
@pytest.mark.parametrize(("has", "found"), [(13, 1), (14, 0)])
def test_a_database_larger_than_its_host(spoilt: Spoilt, findings: Findings, has: int, found: int) -> None:
    text = spoilt(
        ("services:\n", "services:\n  galera: {buffer_pool_megabytes: 8192}\n"),
        ("  ctl[1-3]:\n", f"  ctl[1-3]:\n    memory_gigabytes: {has}\n"),
    )
    told = findings(text, "CAPACITY-DAEMONS")
    assert [each.subject for each in told] == ["ctl1, ctl2 and ctl3"] * found
    assert all(f"take about 14 GB by their settings, and there are {has}" in each.why for each in told)


def test_one_compute_host_in_a_zone(spoilt: Spoilt, findings: Findings) -> None:
    zones = "".join(f"  r{n}: {{feeds: [a, b], switches: [s1, s2], zone: z{min(n, 2)}}}\n" for n in (1, 2, 3))
    apart = ("  r[1-3]: {feeds: [a, b], switches: [s1, s2]}\n", zones)
    assert not findings(spoilt(apart), "CAPACITY-ONE-COMPUTE")
    alone = ("  cmp[1-2]:", "  cmp[1-1]:"), ("[41-42]", "[41-41]")
    (found,) = findings(spoilt(apart, *alone), "CAPACITY-ONE-COMPUTE")
    assert (found.subject, found.loc) == ("zone z1", ("racks", "r1", "zone"))
    assert not findings(spoilt(*alone), "CAPACITY-ONE-COMPUTE")


def one_compute(good: str) -> str:
    first, _, rest = good.partition("  cmp[3-4]:")
    return (first + rest[rest.index("load:") :]).replace("cmp[1-2]", "cmp[1-1]").replace("[41-42]", "[41-41]")


def test_what_was_not_checked_is_said(spoilt: Spoilt, findings: Findings) -> None:
    (found,) = findings(spoilt(("guest_vcpus: 300, ", ""), ("    memory_gigabytes: 256\n", "")), "CAPACITY-UNKNOWN")
    assert (found.severity, found.loc) == ("note", ("load",))
    assert "load.guest_vcpus; memory_gigabytes of cmp[1-6]" in found.why
