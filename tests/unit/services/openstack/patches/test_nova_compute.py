"""What was asked of a host that was lost is not done when it is back and the guest runs elsewhere."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from fournines.services.openstack.patches.onhost.nova_compute import in_time


class Manager:
    """As Nova's: it starts the guest, whatever has become of it."""

    def __init__(self) -> None:
        self.started: list[tuple[str, bool]] = []

    def start_instance(self, context: object, instance: Any, hard: bool = False) -> None:
        self.started.append((instance.uuid, hard))


def guest(host: str | None, task: str | None) -> SimpleNamespace:
    return SimpleNamespace(uuid="a", host=host, task_state=task)


@pytest.mark.parametrize(
    ("now", "started"),
    [
        (guest("g1", "powering-on"), [("a", True)]),
        (guest("g3", None), []),
        (guest("g3", "powering-on"), []),
        (guest("g1", None), []),
    ],
)
def test_a_guest_is_started_while_it_is_there_and_waits_for_that(
    now: SimpleNamespace, started: list[tuple[str, bool]]
) -> None:
    manager = Manager()
    start = in_time(manager, "start_instance", lambda _, name: {"a": now}[name])
    # By name, as what comes from the broker.
    start(context=None, instance=guest("g1", "powering-on"), hard=True)
    assert manager.started == started
