"""nova-compute, which does nothing that has been overtaken.

What is asked of a host that is lost waits in its queue until it is back. By then its guests run elsewhere, and Nova
(31.0) does it all the same: `start_instance` and `rescue_instance` start the guest a second time on the same disk,
`stop_instance` has Nova switch it off where it is, and an evacuation that comes late leaves it in ERROR.

It also hears libvirt from its first start on: on a host that is new to Nova it connects to libvirt before it has
registered a loop for events, and is told of none until its next start. Ports follow a live migration late then, and it
finds late out that a guest has ended.
"""

import sys
from collections.abc import Callable
from functools import wraps
from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.nova_node import remember

ASKED = ("start_instance", "stop_instance", "reboot_instance", "rescue_instance", "rebuild_instance")


def in_time(manager: object, name: str, found: Callable[[Any, str], Any]) -> Callable[..., object]:
    """How nova-compute does what it is asked by that name: only while the guest is where it was then, and waits for it.

    `found`: the guest with this id, as Nova has it now.
    """
    usual = getattr(manager, name)

    @wraps(usual)
    def do(context: Any, instance: Any, *arguments: Any, **options: Any) -> object:
        now = found(context, instance.uuid)
        if (now.host, now.task_state) == (instance.host, instance.task_state):
            return usual(context, instance, *arguments, **options)
        print(f"{name} came too late for {instance.uuid}, which is on {now.host}", file=sys.stderr, flush=True)
        return None

    return do


def main(*more: Callable[[], None]) -> "int | None":
    """`more`: other patches to apply."""
    # First, for it has eventlet take over what others import.
    compute = import_module("nova.cmd.compute")
    service: Any = import_module("nova.service")
    guests: Any = import_module("nova.objects")
    serve = service.serve

    # Not before: what does the work reads its configuration as it is imported.
    def serve_in_time(server: Any) -> None:
        for name in ASKED:
            setattr(server.manager, name, in_time(server.manager, name, guests.Instance.get_by_uuid))
        serve(server)

    service.serve = serve_in_time
    remember()
    for patch in more:
        patch()
    import_module("libvirt").virEventRegisterDefaultImpl()
    return compute.main()


if __name__ == "__main__":
    sys.exit(main())
