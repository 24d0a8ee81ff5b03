"""Disables the garbage collector for short-lived verbs that allocate millions of small acyclic objects.

Collections would take half of the run time, and the final one at exit another tenth.
"""

from __future__ import annotations

import atexit
import gc


def disable_gc() -> None:
    """Disable garbage collection for the rest of the process, including the one at exit."""
    gc.disable()
    atexit.register(gc.freeze)
