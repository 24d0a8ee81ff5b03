"""Makes an OpenStack daemon run its single worker in the main process."""

from importlib import import_module
from typing import Any


def use_single_process() -> None:
    """Replaces oslo.service's `ProcessLauncher` with one that does not fork. Call it before importing the daemon.

    With one worker, a daemon still has a parent of 40 to 90 MB that only supervises the child, as systemd does anyway.
    oslo.service's `launch` omits that parent, but some daemons do not use `launch`.
    """
    # Monkey patching must precede other imports.
    eventlet: Any = import_module("eventlet")
    eventlet.monkey_patch()
    service: Any = import_module("oslo_service.service")

    def launcher(conf: Any, wait_interval: float = 0, restart_method: str = "reload") -> Any:
        return service.ServiceLauncher(conf, restart_method=restart_method)

    service.ProcessLauncher = launcher
