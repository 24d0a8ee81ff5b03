"""Skips the garbage collection when an OpenStack daemon exits, since its memory is freed anyway."""

import atexit
import gc
import sys


@atexit.register
def skip_collection() -> None:
    # Other programs may rely on that collection to close their files.
    if "oslo_service" in sys.modules:
        gc.freeze()
