"""A returning compute host drops the requests for guests that have been evacuated."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from fournines.services.openstack.patches.onhost.nova_compute import (
    HOST_BOUND_METHODS,
    accept_affinity_groups,
    drop_if_stale,
)


class Manager:
    """Like Nova's manager, which starts the guest regardless of its current state."""

    def __init__(self) -> None:
        self.started: list[tuple[str, bool]] = []

    def start_instance(self, context: object, instance: Any, hard: bool = False) -> None:
        self.started.append((instance.uuid, hard))


def guest(host: str | None, task: str | None) -> SimpleNamespace:
    return SimpleNamespace(uuid="a", host=host, task_state=task, deleted=False)


@pytest.mark.parametrize(
    ("now", "started"),
    [
        (guest("g1", "powering-on"), [("a", True)]),
        (guest("g3", None), []),
        (guest("g3", "powering-on"), []),
        (guest("g1", None), []),
    ],
)
def test_a_guest_starts_only_with_unchanged_host_and_task_state(
    now: SimpleNamespace, started: list[tuple[str, bool]]
) -> None:
    manager = Manager()
    start = drop_if_stale(manager, "start_instance", lambda _, name: {"a": now}[name])
    # Keyword arguments, as in an RPC call.
    start(context=None, instance=guest("g1", "powering-on"), hard=True)
    assert manager.started == started


@pytest.mark.parametrize(("host", "result"), [("g1", "attached"), (None, "attached"), ("g3", None)])
def test_a_volume_is_not_attached_to_an_evacuated_guest(host, result):
    manager = SimpleNamespace(host="g1", attach_volume=lambda context, bdm, instance: "attached")
    attach = drop_if_stale(manager, "attach_volume", lambda *_: guest(host, "rebooting"))
    assert attach(SimpleNamespace(elevated=dict), bdm=None, instance=guest("g1", None)) == result


@pytest.mark.parametrize(("task", "result"), [("resize_prep", "claimed"), (None, None)])
def test_a_returning_destination_does_not_resume_a_cancelled_resize(task, result):
    manager = SimpleNamespace(host="g2", prep_resize=lambda context, image, instance: "claimed")
    prepare = drop_if_stale(manager, "prep_resize", lambda *_: guest("g1", task))
    assert prepare(SimpleNamespace(elevated=dict), image={}, instance=guest("g1", "resize_prep")) == result


@pytest.mark.parametrize(
    ("name", "task"),
    [
        ("finish_resize", "resize_migrated"),
        ("revert_resize", "resize_reverting"),
        ("finish_revert_resize", "resize_reverting"),
    ],
)
def test_a_returning_host_does_not_resume_a_resize_whose_guest_was_reset(name, task):
    manager = SimpleNamespace(host="g1", **{name: lambda context, instance: "ran"})

    def request(task_now):
        guarded = drop_if_stale(manager, name, lambda *_: guest("g2", task_now))
        return guarded(SimpleNamespace(elevated=dict), instance=guest("g2", task))

    assert [request(each) for each in (task, "deleting", None)] == ["ran", "ran", None]


@pytest.mark.parametrize(("host", "result"), [("g2", "confirmed"), ("g3", None)])
def test_a_returning_source_does_not_confirm_for_a_guest_that_has_moved_on(host, result):
    assert "confirm_resize" in HOST_BOUND_METHODS
    manager = SimpleNamespace(host="g1", confirm_resize=lambda context, instance: "confirmed")
    confirm = drop_if_stale(manager, "confirm_resize", lambda *_: guest(host, None))
    assert confirm(SimpleNamespace(elevated=dict), instance=guest("g2", None)) == result


class ViolationError(Exception):
    def __init__(self, policy: str) -> None:
        self.kwargs = {"policy": policy}


def test_only_a_moving_guest_passes_the_late_affinity_check() -> None:
    def check(context: object, instance: Any) -> None:
        raise ViolationError(instance.policy)

    validate = accept_affinity_groups(SimpleNamespace(host="g2", _validate_instance_group_policy=check), ViolationError)
    validate(None, SimpleNamespace(policy="Affinity", host="g1"))
    for policy, host in (("Affinity", "g2"), ("Affinity", None), ("Anti-affinity", "g1")):
        with pytest.raises(ViolationError):
            validate(None, SimpleNamespace(policy=policy, host=host))
