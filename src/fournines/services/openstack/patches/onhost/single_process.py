"""What it takes for an OpenStack daemon to do its work in its own process."""

from importlib import import_module
from typing import Any


def lone() -> None:
    """Call it before anything of the daemon is imported. Its launcher of processes starts none from then on.

    With one worker such a daemon is two processes: a parent that takes 40 to 90 MB and waits for its child, as systemd
    does anyway. oslo.service's own `launch` needs no parent for one worker; some daemons do not ask that.
    """
    # It takes over what others import.
    eventlet: Any = import_module("eventlet")
    eventlet.monkey_patch()
    service: Any = import_module("oslo_service.service")

    def launcher(conf: Any, wait_interval: float = 0, restart_method: str = "reload") -> Any:
        return service.ServiceLauncher(conf, restart_method=restart_method)

    service.ProcessLauncher = launcher
