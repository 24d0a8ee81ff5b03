"""nova-compute, with three patches besides `nova_grants.py`, `nova_node.py`, `nova_resize.py` and `nova_snapshots.py`.

1. It drops stale requests. RPC messages for a dead host wait in its queue, and Nova 31.0 runs them when the host
   returns, although its guests have been evacuated. `start_instance` and `rescue_instance` then start a guest a second
   time on the same disk, `stop_instance` makes Nova stop it on its new host, and a late evacuation leaves it in ERROR.
2. It registers libvirt's event loop early. On a new host, Nova connects to libvirt before it registers the loop, and
   gets no events until its next restart. Ports then follow a live migration late, and stopped guests are noticed late.
3. It accepts the first member of an affinity group that an administrator forces onto it. Nova's late check rejects each
   member because the others are still on the old host, and sets it to ERROR: the group could never leave a dead host.
"""

import sys
from collections.abc import Callable
from functools import wraps
from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.nova_grants import grant_migrations
from fournines.services.openstack.patches.onhost.nova_node import recover_node_uuid
from fournines.services.openstack.patches.onhost.nova_resize import remove_leftover_folders, remove_leftover_snapshots
from fournines.services.openstack.patches.onhost.nova_snapshots import remove_backup_snapshots

GUARDED_METHODS = ("start_instance", "stop_instance", "reboot_instance", "rescue_instance", "rebuild_instance")
"""Requests that run only if the guest's host and task state are unchanged."""
CANCELLABLE_METHODS = ("prep_resize", "finish_resize", "revert_resize", "finish_revert_resize")
"""Steps of a resize that recovery or instance HA ends, by clearing the task state, while their host is dead."""
HOST_BOUND_METHODS = (
    *("pause_instance", "unpause_instance", "suspend_instance", "resume_instance", "unrescue_instance"),
    *("live_migration", "resize_instance", "confirm_resize", *CANCELLABLE_METHODS),
    *("shelve_instance", "reserve_block_device_name", "attach_volume", "detach_volume", "detach_interface"),
)
"""Requests whose task state may change while they wait. Even a failing one would set the guest to ERROR, or delete
an attachment that it uses on its new host. A late confirmation would delete the snapshot of the guest's next resize."""


def drop_if_stale(manager: Any, name: str, current: Callable[[Any, str], Any]) -> Callable[..., object]:
    """Wraps the manager's method `name` to drop an outdated request. `current` fetches a guest from Nova by UUID."""
    original = getattr(manager, name)

    def is_stale(context: Any, then: Any) -> bool:
        if name in GUARDED_METHODS:
            now = current(context, then.uuid)
            return (now.host, now.task_state) != (then.host, then.task_state)
        # Nova itself handles a deleted guest.
        now = current(context.elevated(read_deleted="yes"), then.uuid)
        cancelled = name in CANCELLABLE_METHODS and not now.deleted and now.task_state is None
        return cancelled or now.host not in (None, then.host, manager.host)

    @wraps(original)
    def guarded(context: Any, *arguments: Any, **options: Any) -> object:
        # RPC passes only keywords.
        if (instance := options.get("instance")) and is_stale(context, instance):
            print(f"dropped stale {name} for {instance.uuid}", file=sys.stderr, flush=True)
            return None
        return original(context, *arguments, **options)

    return guarded


def accept_affinity_groups(manager: Any, violation: "type[Exception]") -> Callable[..., None]:
    """Wraps the late check of a server group's policy. New guests and anti-affinity are checked as before, and the
    scheduler still checks every move that is not forced."""
    original = manager._validate_instance_group_policy

    def validate(context: Any, instance: Any, *arguments: Any, **options: Any) -> None:
        try:
            original(context, instance, *arguments, **options)
        except violation as error:
            if vars(error)["kwargs"].get("policy") != "Affinity" or instance.host in (None, manager.host):
                raise

    return validate


def main(*more: Callable[[], None]) -> "int | None":
    """Runs nova-compute. `more` are additional patches to apply."""
    # First, because it applies eventlet's monkey patching.
    compute = import_module("nova.cmd.compute")
    service: Any = import_module("nova.service")
    objects: Any = import_module("nova.objects")
    serve = service.serve

    # Patched this late because the manager's module reads the configuration on import.
    def serve_guarded(server: Any, **options: Any) -> None:
        grant_migrations(server.manager)
        for name in (*GUARDED_METHODS, *HOST_BOUND_METHODS):
            setattr(server.manager, name, drop_if_stale(server.manager, name, objects.Instance.get_by_uuid))
        violation = import_module("nova.exception").GroupAffinityViolation
        server.manager._validate_instance_group_policy = accept_affinity_groups(server.manager, violation)
        remove_backup_snapshots()
        remove_leftover_snapshots(server.manager.driver)
        remove_leftover_folders(server.manager, objects.Instance.get_by_uuid)
        serve(server, **options)

    service.serve = serve_guarded
    recover_node_uuid()
    for patch in more:
        patch()
    import_module("libvirt").virEventRegisterDefaultImpl()
    return compute.main()


if __name__ == "__main__":
    sys.exit(main())
