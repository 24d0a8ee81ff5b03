"""The agent's output to the operator."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Callable, Generator
from typing import Any


class Channel:
    """Writes JSON lines to the operator. `closed` is set once the reader has disconnected."""

    def __init__(self, stream: Any) -> None:
        self.stream = stream
        self.closed = False
        self.lock = threading.Lock()

    def send(self, data: dict[str, Any]) -> None:
        with self.lock:
            if self.closed:
                return
            try:
                self.stream.write(json.dumps(data) + "\n")
                self.stream.flush()
            except OSError:
                self.closed = True

    @contextlib.contextmanager
    def heartbeat(self, text: Callable[[], str]) -> Generator[None, None, None]:
        """Send `text()` as progress every 2 s while the block runs."""
        began = time.monotonic()
        finished = threading.Event()

        def beat() -> None:
            while not finished.wait(2):
                self.send({"progress": {"text": text(), "seconds": round(time.monotonic() - began, 1)}})

        thread = threading.Thread(target=beat, daemon=True)
        thread.start()
        try:
            yield
        finally:
            finished.set()
            thread.join()
