"""Pings the demo guest while a test performs an operation.

Its web server is asked only before and after. Emulated on busy cores, it can need over a second for each request, which
would look like an outage.
"""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from collections.abc import Generator
from ipaddress import IPv4Address

from fournines.clients.demo.ask import ask

ECHO_REQUEST = bytes.fromhex("0800 f7fe 0001 0000")


class Responses:
    """Records the times of the guest's responses."""

    def __init__(self, address: IPv4Address) -> None:
        self.address = address
        self.times: list[float] = []
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._poll)

    def _poll(self) -> None:
        with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP) as icmp:
            icmp.connect((str(self.address), 0))
            icmp.setblocking(False)
            while not self._stop.wait(0.1):
                with contextlib.suppress(OSError):
                    icmp.send(ECHO_REQUEST)
                    while True:
                        if icmp.recv(100)[20] == 0:
                            self.times.append(time.monotonic())

    @property
    def longest_gap(self) -> float:
        assert len(self.times) > 20, "nothing was measured"
        return max(later - earlier for earlier, later in zip(self.times, self.times[1:], strict=False))

    @contextlib.contextmanager
    def recording(self) -> Generator[None]:
        """Record from a response before the block to one after it, so that a gap at the end counts too."""
        ask(self.address, timeout=10)
        self._thread.start()
        try:
            time.sleep(2)
            yield
            time.sleep(3)
        finally:
            self._stop.set()
            self._thread.join()
        ask(self.address, timeout=30)
        self.times.append(time.monotonic())
        print(f"the guest's longest gap: {self.longest_gap:.1f} s")
