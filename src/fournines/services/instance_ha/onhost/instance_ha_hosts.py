"""Instance HA's client for the compute agents."""

import hmac
import http.client
import json
import math
import time
import urllib.request
import uuid
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from fournines.services.openstack.common.onhost.openstack_client import ApiError

PORT = 9201


def proof(secret: str, boot: str, guests: Iterable[str], verb: str = "admit") -> str:
    """The HMAC that authenticates a command. Must match `proof` in `compute_agent.py`."""
    return hmac.new(secret.encode(), " ".join([verb, boot, *guests]).encode(), "sha256").hexdigest()


@dataclass
class Watch:
    """The state of one host, from polling its agent."""

    address: str
    missed: int = 0
    """Consecutive polls without a response."""
    report: dict[str, Any] | None = None
    """The agent's last response."""
    nova_started: float = 0.0
    """Start time of the host's nova-compute, in seconds since the epoch by the local clock; 0: unknown."""
    fenced: bool = False
    in_vain: bool = False
    """The last fencing attempt did not succeed."""
    fence_error: str = ""
    """Why the last fence of this outage failed."""
    outage: str = ""
    """Random id of the current outage; empty while the host responds."""
    confirmed: bool = False
    """The operator confirmed during this outage that the host is powered off."""
    booted: float = -math.inf
    responded: float = -math.inf
    """Both by the local monotonic clock."""

    def poll(self, timeout: float) -> None:
        try:
            with urllib.request.urlopen(f"http://{self.address}:{PORT}/", timeout=timeout) as answer:
                report = json.load(answer)
            self.nova_started = time.time() - report["nova"] if report.get("nova") else 0.0
            self.report, self.missed, self.fenced, self.in_vain = report, 0, False, False
            self.outage, self.fence_error, self.confirmed = "", "", False
            self.responded = time.monotonic()
            self.booted = self.responded - report.get("uptime", math.inf)
        except (OSError, ValueError, http.client.HTTPException):
            self.missed += 1
            self.outage = self.outage or uuid.uuid4().hex

    def note_heartbeat(self, at: float) -> None:
        """Nova's last heartbeat, in seconds since the epoch, stands in for responses to an earlier daemon."""
        if self.responded == -math.inf:
            self.responded = time.monotonic() - (time.time() - at)

    def responding(self) -> bool:
        """Whether the latest poll succeeded."""
        return self.report is not None and not self.missed

    def has(self, guest: str, key: str) -> bool:
        """Whether the last report lists the guest under `key`: `running` or `off`."""
        return guest in (self.report or {}).get(key, ())

    def send(self, verb: str, guests: list[str], secret: str) -> None:
        """Send `admit` with the guests that belong on the host, or `end` with those to destroy. Raises ApiError."""
        boot = (self.report or {})["boot"]
        body = json.dumps({"boot": boot, "guests": guests, "proof": proof(secret, boot, guests, verb)}).encode()
        call = urllib.request.Request(f"http://{self.address}:{PORT}/{verb}", body, method="POST")
        try:
            urllib.request.urlopen(call, timeout=5).close()  # noqa: S310 - ours
        except OSError as error:
            raise ApiError(f"{verb} request to the compute agent at {self.address} failed: {error}") from error


def power_returning_since(arrivals: Iterable[float], now: float, grace: float) -> float:
    """The `since` of `still_booting`. Hosts may return over a long time, so each arrival renews the grace period."""
    since = now - grace
    for each in sorted(arrivals, reverse=True):
        if each > since:
            since = min(since, each - grace)
    return since


def still_booting(hosts: Mapping[str, Watch], since: float) -> set[str]:
    """The hosts that a power cut may explain: most responding hosts have booted after both `since` and the host's last
    response."""
    boots = sorted(each.booted for each in hosts.values() if each.responding())
    median = boots[(len(boots) - 1) // 2] if boots else -math.inf
    return {name for name, each in hosts.items() if median > max(since, each.responded)}
