"""Classifying guests for a drain."""

from __future__ import annotations

from itertools import product

import pytest

from fournines.ops.maintain._guests import Guest

STATES = [
    ("ACTIVE", None, 1, "live"),
    ("PAUSED", None, 3, "live"),
    ("SHUTOFF", None, 4, "cold"),
    ("SHUTOFF", None, 1, "immovable"),
    ("ACTIVE", None, 4, "immovable"),
    ("SUSPENDED", None, 4, "immovable"),
    ("SHELVED", None, 4, "immovable"),
    ("ERROR", None, 0, "immovable"),
    ("ERROR", None, 1, "immovable"),
    ("RESCUE", None, 1, "immovable"),
    ("VERIFY_RESIZE", None, 1, "immovable"),
    ("MIGRATING", "migrating", 1, "busy"),
    ("BUILD", "spawning", 0, "busy"),
    ("BUILD", None, 0, "busy"),
    ("ACTIVE", "powering-off", 1, "busy"),
    ("SHUTOFF", "powering-on", 4, "busy"),
]


@pytest.mark.parametrize(("status", "task", "power", "kind"), STATES)
def test_classification(status: str, task: str | None, power: int, kind: str) -> None:
    assert Guest("a", "a", status, task, power).kind == kind


def test_no_migration_interrupts_a_process_or_a_task() -> None:
    for (status, *_), task, power, pci in product(STATES, (None, "rebooting"), range(8), (False, True)):
        kind = Guest("a", "a", status, task, power, pci).kind
        assert kind != "cold" or (power not in (1, 3) and status == "SHUTOFF" and not task)
        assert kind != "live" or not (task or pci)


def test_a_stopped_guest_without_a_domain_stays():
    stopped, without_domain = (Guest("id", "name", "SHUTOFF", None, power) for power in (4, 0))
    assert (stopped.kind, without_domain.kind) == ("cold", "immovable")
    assert "started once" in without_domain.reason
