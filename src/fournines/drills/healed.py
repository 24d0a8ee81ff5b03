"""Healing on every way out of a drill."""

from __future__ import annotations

import contextlib
import signal
import threading
from collections.abc import Callable, Generator
from types import FrameType

from fournines.errors import NinesError


@contextlib.contextmanager
def always_healed(heal: Callable[[], None]) -> Generator[None]:
    """Leave this block only healed. Signals that ask to end raise KeyboardInterrupt in it; none interrupts the heal.
    When that fails after one, what it raised is the interrupt's cause: who was told to end must not go on.

    A terminal that is closed does not end what was started with nohup.
    """
    numbers = [signal.SIGINT, signal.SIGTERM]
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        numbers.append(signal.SIGHUP)
    mine = threading.current_thread() is threading.main_thread()
    ending, told = False, ""

    def interrupt(number: int, frame: FrameType | None) -> None:
        nonlocal told
        # A handler rather than SIG_IGN, which hosts started by the heal would inherit.
        if not ending:
            told = signal.Signals(number).name
            raise KeyboardInterrupt(told)

    before = {number: signal.signal(number, interrupt) for number in numbers} if mine else {}
    try:
        yield
    finally:
        ending = True
        # A terminal tells all that was started from it, so also the commands that heal. What boots a host inherits this
        # too, and its systemd clears it.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGINT, signal.SIGHUP))
        try:
            heal()
        except NinesError as error:
            if told:
                raise KeyboardInterrupt(told) from error
            raise
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            for number, handler in before.items():
                signal.signal(number, handler)
