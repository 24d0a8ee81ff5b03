"""nova_fail_build.py UUID: ends a lost build request as the conductor does when scheduling fails. Idempotent."""

import sys
from contextlib import suppress
from importlib import import_module
from typing import Any


def fail_build(guest: str) -> None:
    # First, because it applies eventlet's monkey patching.
    import_module("nova.cmd.conductor")
    import_module("nova.config").parse_args(["nova-manage"])
    objects, contexts, errors = (import_module(f"nova.{name}") for name in ("objects", "context", "exception"))
    objects.register_all()
    context: Any = contexts.get_admin_context()
    conductor: Any = import_module("nova.conductor.manager").ComputeTaskManager()
    request = objects.BuildRequest.get_by_instance_uuid(context, guest)
    # The loaded ones have no context, and Nova stores only changed fields.
    disks = [
        objects.BlockDeviceMapping(context, **{name: getattr(disk, name) for name in disk.fields if name in disk})
        for disk in request.block_device_mappings
    ]
    mapped = objects.InstanceMapping.get_by_instance_uuid(context, guest).cell_mapping
    if mapped is None:
        # The dead conductor may have claimed a host, and created the guest in a cell without mapping it.
        for cell in objects.CellMappingList.get_all(context):
            with contexts.target_cell(context, cell) as inside, suppress(errors.InstanceNotFound):
                objects.Instance.get_by_uuid(inside, guest).destroy(hard_delete=True)
        conductor.report_client.delete_allocation_for_instance(context, guest, force=True)
    elif mapped.is_cell0():
        # The failure path itself was interrupted, and would now skip the guest.
        with contexts.target_cell(context, mapped) as inside:
            instance = objects.Instance.get_by_uuid(inside, guest)
            instance.vm_state, instance.task_state = "error", None
            instance.save()
    spec = objects.RequestSpec.get_by_instance_uuid(context, guest)
    # Nova's notification needs a traceback.
    try:
        raise errors.BuildAbortException(instance_uuid=guest, reason="The operation was interrupted.")
    except errors.BuildAbortException as error:
        conductor._bury_in_cell0(context, spec, error, [request], block_device_mapping=disks, tags=request.tags)


if __name__ == "__main__":
    fail_build(sys.argv[1])
