from __future__ import annotations

import contextlib
import os
import pty
import select

from fournines.cli.ticker import ticker
from fournines.events import Event


def test_a_terminal_that_was_closed_ends_nothing() -> None:
    """A campaign that its shell had disowned ended with the next thing that it said."""
    far, near = pty.openpty()
    terminal = os.fdopen(near, "w")
    with ticker(terminal) as (observer, told):
        observer(Event("start", "baseline"))
        seen = b""
        while b"baseline begins" not in seen:  # a terminal gives what was written in as many parts as it likes
            assert select.select([far], [], [], 60)[0], seen
            seen += os.read(far, 100)
        os.close(far)
        observer(Event("done", "baseline"))
        told("   1 ok", terminal)
    with contextlib.suppress(OSError):
        terminal.close()
