"""Heals a fault on every exit path of a drill."""

from __future__ import annotations

import contextlib
import signal
import threading
from collections.abc import Callable, Generator
from types import FrameType

from fournines.errors import NinesError


@contextlib.contextmanager
def always_healed(heal: Callable[[], None]) -> Generator[None]:
    """Call `heal` when the block exits, however it exits.

    Inside the block, SIGINT, SIGTERM and SIGHUP raise KeyboardInterrupt; they never interrupt the heal. If the heal
    fails after a signal, its error becomes the cause of a KeyboardInterrupt, so that the caller still stops. SIGHUP
    stays ignored under nohup.
    """
    numbers = [signal.SIGINT, signal.SIGTERM]
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        numbers.append(signal.SIGHUP)
    in_main_thread = threading.current_thread() is threading.main_thread()
    healing, received = False, ""

    def interrupt(number: int, frame: FrameType | None) -> None:
        nonlocal received
        # A handler rather than SIG_IGN, which hosts started by the heal would inherit.
        if not healing:
            received = signal.Signals(number).name
            raise KeyboardInterrupt(received)

    before = {number: signal.signal(number, interrupt) for number in numbers} if in_main_thread else {}
    try:
        yield
    finally:
        healing = True
        # A terminal signals its whole process group, including the heal's commands. A lab host that the heal boots
        # inherits the mask too, and its systemd clears it.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGINT, signal.SIGHUP))
        try:
            heal()
        except NinesError as error:
            if received:
                raise KeyboardInterrupt(received) from error
            raise
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            for number, handler in before.items():
                signal.signal(number, handler)
