"""Shuts this host's guests down through libvirt. They stay defined.

stop_guests.py list            prints {id: whether it is paused} for each guest that has a process
               stop TIMEOUT    prints the ids of those that did not shut down in time, and were powered off
"""

import importlib
import json
import sys
from contextlib import suppress
from typing import Any

from fournines.polling import attempts

PRESS_EVERY_S = 10
"""A booting guest misses its power button."""


def stop(libvirt: Any, connection: Any, timeout: float) -> "list[str]":
    """A paused guest is powered off at once: its owner does not want it to run."""
    for second, _ in enumerate(attempts(timeout, 1)):
        if not (running := connection.listAllDomains(libvirt.VIR_CONNECT_LIST_DOMAINS_RUNNING)):
            break
        for domain in running if second % PRESS_EVERY_S == 0 else ():
            # It may have stopped meanwhile.
            with suppress(libvirt.libvirtError):
                domain.shutdown()
    late = [each.UUIDString() for each in connection.listAllDomains(libvirt.VIR_CONNECT_LIST_DOMAINS_RUNNING)]
    for domain in connection.listAllDomains(libvirt.VIR_CONNECT_LIST_DOMAINS_ACTIVE):
        try:
            domain.destroy()
        except libvirt.libvirtError:
            if domain.isActive():
                raise
    return sorted(late)


def main(verb: str, timeout: str = "0") -> object:
    # Only available to Debian's system Python.
    libvirt: Any = importlib.import_module("libvirt")
    connection = libvirt.open("qemu:///system")
    if verb == "stop":
        return stop(libvirt, connection, float(timeout))
    paused = {each.UUIDString() for each in connection.listAllDomains(libvirt.VIR_CONNECT_LIST_DOMAINS_PAUSED)}
    active = [each.UUIDString() for each in connection.listAllDomains(libvirt.VIR_CONNECT_LIST_DOMAINS_ACTIVE)]
    return {each: each in paused for each in active}


if __name__ == "__main__":
    print(json.dumps(main(*sys.argv[1:])))
