"""The firing alerts for the page, read in the background and only while it is open."""

from __future__ import annotations

import math
import threading
import time

from fournines.errors import NinesError
from fournines.ops.alerts.client import Alerting, Overview

_EVERY_S, _VALID_S = 15.0, 60.0


class AlertReader:
    def __init__(self, alerting: Alerting) -> None:
        self.alerting = alerting
        self._reading = threading.Lock()
        self._result: tuple[float, Overview | str] = (-math.inf, "")

    def latest(self) -> Overview | str:
        """Or why there is none. Never waits."""
        at, result = self._result
        if (age := abs(time.time() - at)) > _EVERY_S and self._reading.acquire(blocking=False):
            threading.Thread(target=self._read, name="alerts", daemon=True).start()
        return result if age < _VALID_S else "reading the alerts"

    def _read(self) -> None:
        try:
            self._result = time.time(), self.alerting.overview()
        except NinesError as error:
            self._result = time.time(), error.message
        finally:
            self._reading.release()
