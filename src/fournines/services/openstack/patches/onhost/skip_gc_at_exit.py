"""Spares OpenStack's daemons the search for garbage when they end: their memory goes with them anyway."""

import atexit
import gc
import sys


@atexit.register
def leave_garbage() -> None:
    # Other programs of the host may count on it, to have their files closed.
    if "oslo_service" in sys.modules:
        gc.freeze()
