"""The status exporter's client for one host's status agent."""

from __future__ import annotations

import http.client
import json
import math
import time
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

from fournines.deploy.gather import CheckResult, clock_off
from fournines.deploy.inspect import HostView, view_of
from fournines.deploy.redact import redacted
from fournines.model.cloud import Cloud, Host
from fournines.polling import attempts
from fournines.services.monitoring.agent import PORT

PING_S = 4.0
_TIMEOUT_S = PING_S - 0.5
"""Shorter, or a dead host would delay each ping to the next but one."""
_MISSES, _CHECKS_S = 3, 150.0


@dataclass
class Agent:
    host: Host
    booted: float = -math.inf
    responded: float = field(default_factory=time.monotonic)
    results: dict[str, Any] = field(default_factory=dict[str, Any])
    """Of the last `check`; empty if the host was silent."""
    _fingerprint: str = ""
    _clock_off: float = 0.0
    _missed: int = 0
    _error: str = ""

    @property
    def silent(self) -> bool:
        return self._missed >= _MISSES

    @property
    def changed(self) -> bool:
        """Whether the last `check` is out of date."""
        return bool(self.results) if self.silent else self._fingerprint != self.results.get("fingerprint")

    @property
    def failing(self) -> bool:
        """Whether the last `check` had no result, or a failed health check."""
        checks: dict[str, Any] = self.results.get("checks", {})
        return not checks or any(name.startswith("health ") and not it["ok"] for name, it in checks.items())

    def ping(self, path: str = "/ping") -> dict[str, Any]:
        sent = time.time()
        try:
            with closing(http.client.HTTPConnection(self.host.management, PORT, _TIMEOUT_S)) as link:
                link.request("GET", path)
                response = json.load(link.getresponse())
        except (OSError, ValueError, http.client.HTTPException) as error:
            self._missed, self._error = self._missed + 1, f"its status agent does not respond ({error})"
            return {}
        self._missed, self._fingerprint, self.responded = 0, response["fingerprint"], time.monotonic()
        self.booted = self.responded - response["uptime"]
        self._clock_off = clock_off(sent, time.time(), response["clock"], response["clock"])
        return response

    def check(self) -> None:
        for _ in attempts(_CHECKS_S, 2):
            self.results = {} if self.silent else redacted(self.ping("/checks").get("results", {}))
            if self.results or self.silent:
                return
        self.results = {"fingerprint": self._fingerprint, "error": "the health checks timed out"}

    def view(self, cloud: Cloud) -> HostView:
        if self.silent or "checks" not in self.results:
            return HostView(reachable=False, why=self.results.get("error", self._error), services={})
        results = {name: CheckResult(**each) for name, each in self.results["checks"].items()}
        return view_of(cloud, self.host, results, self._clock_off)
