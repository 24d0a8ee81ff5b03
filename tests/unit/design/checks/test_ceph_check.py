"""Ceph replicas: count, placement and capacity."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.design.checks import Finding
from fournines.design.checks.ceph import room

Findings = Callable[..., Sequence[Finding]]
Modified = Callable[..., str]
CHOICE = "ceph: {failure_domain: rack}"
LAB = Path(__file__).parents[4] / "clouds/lab.yaml"


def ceph_options(words: str) -> tuple[str, str]:
    return CHOICE, f"ceph: {{{words}}}"


def test_the_good_design_has_only_the_no_spare_note(good: str, findings: Findings) -> None:
    found = [each for each in findings(good) if each.code.startswith("CEPH-")]
    assert [(each.code, each.severity, each.subject) for each in found] == [("CEPH-NO-SPARE", "note", "ceph")]
    assert "3 replicas in 3 racks (r1, r2 and r3)" in found[0].why
    assert "next failure" in found[0].why
    assert found[0].loc == ("services", "ceph", "failure_domain")


def test_min_size_one(modified: Modified, findings: Findings) -> None:
    (found,) = findings(modified(ceph_options("failure_domain: rack, min_size: 1")), "CEPH-MIN-SIZE")
    assert (found.severity, found.loc) == ("error", ("services", "ceph", "min_size"))
    assert "1 of 3" in found.why
    assert "services.ceph.min_size to 2" in found.fix
    (found,) = findings(modified(ceph_options("failure_domain: rack, size: 2, min_size: 1")), "CEPH-MIN-SIZE")
    assert "services.ceph.size to 3 and min_size to 2" in found.fix


@pytest.mark.parametrize(
    ("size", "min_size", "severity"), [(4, 2, "warning"), (4, 3, None), (5, 2, "warning"), (5, 3, None), (2, 2, None)]
)
def test_min_size_of_at_most_half(
    modified: Modified, findings: Findings, size: int, min_size: int, severity: str | None
) -> None:
    found = findings(modified(ceph_options(f"size: {size}, min_size: {min_size}")), "CEPH-MIN-SIZE")
    assert [each.severity for each in found] == ([severity] if severity else [])


@pytest.mark.parametrize(("size", "min_size", "found"), [(3, 3, 1), (4, 4, 1), (3, 2, 0), (5, 4, 0), (2, 2, 0)])
def test_min_size_equal_to_size(modified: Modified, findings: Findings, size: int, min_size: int, found: int) -> None:
    """2 of 2 is reported as CEPH-SIZE instead."""
    reported = findings(modified(ceph_options(f"size: {size}, min_size: {min_size}")), "CEPH-MIN-ALL")
    assert len(reported) == found
    for each in reported:
        assert (each.severity, each.loc) == ("error", ("services", "ceph", "min_size"))
        assert f"services.ceph.min_size to {size // 2 + 1}" in each.fix


@pytest.mark.parametrize(("min_size", "effect"), [(1, "accepts writes"), (2, "blocks I/O")])
def test_two_replicas(modified: Modified, findings: Findings, min_size: int, effect: str) -> None:
    (found,) = findings(modified(ceph_options(f"failure_domain: rack, size: 2, min_size: {min_size}")), "CEPH-SIZE")
    assert (found.severity, found.subject, found.loc) == ("error", "ceph", ("services", "ceph", "size"))
    assert effect in found.why


def test_spare_failure_domain(modified: Modified, findings: Findings) -> None:
    assert not findings(modified(ceph_options("failure_domain: host")), "CEPH-NO-SPARE"), "six hosts for three replicas"
    assert findings(modified(ceph_options("failure_domain: host, size: 6, min_size: 4")), "CEPH-NO-SPARE")


def test_replicas_that_may_share_a_rack(modified: Modified, findings: Findings) -> None:
    (found,) = findings(modified(ceph_options("failure_domain: host")), "CEPH-DOMAIN")
    assert (found.severity, found.subject) == ("warning", "racks r1, r2 and r3")
    assert all(value in found.why for value in ("r1 may hold 2", "I/O blocks", "1 of 3"))
    assert found.loc == ("services", "ceph", "failure_domain")


def test_one_storage_host_per_rack_needs_no_rack_domain(findings: Findings) -> None:
    assert not findings(LAB.read_text(), "CEPH-DOMAIN")


def test_rack_domain_is_not_suggested_with_too_few_racks(modified: Modified, findings: Findings) -> None:
    two = modified(ceph_options("failure_domain: host"), ("  sto[5-6]:\n    roles: [storage]\n    rack: r3", SIX_IN_R1))
    assert not findings(two, "CEPH-DOMAIN")


SIX_IN_R1 = "  sto[5-6]:\n    roles: [storage]\n    rack: r1"


@pytest.mark.parametrize(("stored", "found"), [(13600, 0), (13601, 1)])
def test_each_rack_must_hold_a_full_replica(modified: Modified, findings: Findings, stored: int, found: int) -> None:
    reported = findings(modified(("stored_gigabytes: 4000", f"stored_gigabytes: {stored}")), "CEPH-CAPACITY")
    assert [each.severity for each in reported] == ["error" if found else "warning"]
    for each in reported[:found]:
        assert each.loc == ("load", "stored_gigabytes")
        assert all(value in each.why for value in ("13601 GB", "3 replicas", "13600 GB"))


# Two hosts of 8000 GB per rack; or one host with two disks of 4000 GB.
@pytest.mark.parametrize(("alone", "most", "lost"), [(False, 6800, "host sto1"), (True, 3400, "disk d1 of sto1")])
def test_recovery_within_a_rack_must_fit(
    modified: Modified, findings: Findings, alone: bool, most: int, lost: str
) -> None:
    names = [(f"  sto[{n}-{n + 1}]:", f"  sto[{n}-{n}]:") for n in (1, 3, 5)] if alone else []
    addresses = [(f"[3{n}-3{n + 1}]", f"[3{n}-3{n}]") for n in (1, 3, 5)] if alone else []
    for stored in (most, most + 1):
        text = modified(*names, *addresses, ("stored_gigabytes: 4000", f"stored_gigabytes: {stored}"))
        reported = findings(text, "CEPH-CAPACITY")
        assert [each.severity for each in reported] == ["warning"] * (stored - most)
        assert all(f"{lost} fails" in each.why and f"hold {most} GB" in each.why for each in reported)


@pytest.mark.parametrize(("stored", "found"), [(11333, 0), (11334, 1)])
def test_recovery_onto_spare_hosts_must_fit(modified: Modified, findings: Findings, stored: int, found: int) -> None:
    # Five hosts with 8000 GB are left: 40000 GB * 0.85 / 3.
    text = modified(ceph_options("failure_domain: host"), ("stored_gigabytes: 4000", f"stored_gigabytes: {stored}"))
    reported = findings(text, "CEPH-CAPACITY")
    assert len(reported) == found
    assert all(value in each.why for each in reported for value in ("host sto1 (8000 GB)", "other 5", "11333.3 GB"))


def test_disks_of_very_different_sizes(modified: Modified, findings: Findings) -> None:
    first = "d1: {device: /dev/disk/by-path/a, gigabytes: 4000}"
    one = f'10.20.2.[31-32]"}}\n    disks: {{{first}, d2: {{device: /dev/disk/by-path/b, gigabytes: '
    (found,) = findings(modified((one + "4000}", one + "24000}")), "CEPH-UNEVEN")
    assert (found.severity, found.subject) == ("warning", "rack r1")
    assert all(value in found.why for value in ("r1 has 56000 GB", "29333.3 GB", "40000 of 88000 GB", "3 replicas"))
    less = one.replace("4000", "500")
    (found,) = findings(modified((one + "4000}", less + "500}")), "CEPH-UNEVEN")
    assert found.subject == "rack r1"
    assert "fills up first" in found.why


def test_missing_inputs_are_reported(modified: Modified, findings: Findings) -> None:
    (found,) = findings(modified(("stored_gigabytes: 4000, ", "")), "CEPH-ROOM-UNKNOWN")
    assert (found.severity, found.loc) == ("note", ("load",))
    (found,) = findings(
        modified(("d2: {device: /dev/disk/by-path/b, gigabytes: 4000}", "d2: {device: /dev/disk/by-path/b}")),
        "CEPH-ROOM-UNKNOWN",
    )
    assert all(value in found.why for value in ("`gigabytes`", "sto[1-6]"))
    assert found.loc == ("hosts", "sto1", "disks")


def test_a_cloud_without_ceph_is_skipped(good: str, findings: Findings) -> None:
    hosts, _, rest = good.partition("  sto[1-2]:")
    text = hosts + rest[rest.index("  cmp[1-2]:") :]
    text = text.replace("services:\n  ceph: {failure_domain: rack}\n", "")
    assert not [each for each in findings(text) if each.code.startswith("CEPH-")]


@given(
    st.lists(st.integers(min_value=0, max_value=1000), min_size=1, max_size=8), st.integers(min_value=1, max_value=6)
)
def test_room_is_the_maximum_that_fits(capacities: list[int], copies: int) -> None:
    most = room(capacities, copies)

    def fits(data: float) -> bool:
        return sum(min(capacity, data) for capacity in capacities) >= copies * data - 1e-6

    assert fits(most)
    assert not fits(most + 0.01)
