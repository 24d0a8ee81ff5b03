from __future__ import annotations

import contextlib
import os
import pty
import select

from fournines.cli.ticker import ticker
from fournines.events import Event


def test_a_closed_terminal_does_not_end_the_run() -> None:
    """A disowned campaign must survive its next write."""
    master, slave = pty.openpty()
    terminal = os.fdopen(slave, "w")
    with ticker(terminal) as (observer, echo):
        observer(Event("start", "baseline"))
        seen = b""
        while b"baseline started" not in seen:  # a pty may deliver one write in several parts
            assert select.select([master], [], [], 60)[0], seen
            seen += os.read(master, 100)
        os.close(master)
        observer(Event("done", "baseline"))
        echo("   1 ok", terminal)
    with contextlib.suppress(OSError):
        terminal.close()
