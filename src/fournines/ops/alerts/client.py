"""Reads alerts, capacity and deliveries from the monitoring hosts. One that responds is enough."""

from __future__ import annotations

import contextlib
import json
import re
import secrets
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, TypeVar
from urllib.parse import urlencode

from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud, Host
from fournines.parallel import parallel
from fournines.polling import attempts
from fournines.programs import on_host
from fournines.services.monitoring import NAME, alertmanager
from fournines.services.monitoring.options import options
from fournines.services.monitoring.service import PROMETHEUS_PORT

T = TypeVar("T")
_API = f"http://127.0.0.1:{PROMETHEUS_PORT}/api/v1"
_SEVERITIES = ("page", "ticket", "none")
_TIMEOUT_S, _TEST_S = 25.0, 90.0


@dataclass(frozen=True, slots=True)
class Overview:
    alerts: list[dict[str, str]]
    """Each has code, severity, host, subject, cause, summary, remedy and since. Pages come first."""
    capacity: dict[str, dict[str, float]]
    """Resource -> used and limit."""


@dataclass(frozen=True, slots=True, order=True)
class Delivery:
    """One attempt to notify a receiver."""

    at: float
    receiver: str
    channel: str
    code: str
    severity: str
    error: str
    firing: bool
    resolved: bool
    """Whether it had such alerts. Both are true after a retry, for which Alertmanager does not log them."""


def deployed(cloud: Cloud) -> bool:
    return NAME in cloud.services and not options(cloud).site_prometheus


class Alerting:
    """Every method raises NinesError."""

    def __init__(self, cloud: Cloud, fleet: Fleet) -> None:
        if not deployed(cloud):
            remedy = "add services.monitoring with receivers, then run nines apply"
            raise NinesError(f"{cloud.name} has no Alertmanager of its own", remedy, code="MONITORING-NOT-DEPLOYED")
        self._cloud, self._fleet = cloud, fleet

    def overview(self) -> Overview:
        queries = (f"{_API}/query?query=fournines_capacity_{name}" for name in ("used", "limit"))
        urls = [f"{_API}/alerts", *queries]
        alerts: dict[str, dict[str, str]] = {}
        capacity: dict[str, dict[str, float]] = {}
        for active, *figures in self._each(lambda host: self._send(host, urls)):
            for each in (it for it in active["data"]["alerts"] if it["state"] == "firing"):
                labels = {key: each["labels"].get(key, "") for key in ("code", "severity", "host", "subject", "cause")}
                alerts.setdefault(str(each["labels"]), labels | each["annotations"] | {"since": each["activeAt"]})
            used, limit = (
                {it["metric"]["subject"]: float(it["value"][1]) for it in of["data"]["result"]} for of in figures
            )
            capacity |= {name: {"used": used[name], "limit": limit[name]} for name in sorted(used) if limit.get(name)}
        if not any(each["severity"] == "heartbeat" for each in alerts.values()):
            raise NinesError("Prometheus has no current status", "use nines status", code="ALERT-STATUS-UNKNOWN")
        return Overview(
            [each for level in _SEVERITIES for each in alerts.values() if each["severity"] == level], capacity
        )

    def history(self, periods: Sequence[tuple[float, float]]) -> list[list[str] | None]:
        """For each (start, end) in Unix time, the alerts that fired, as `CODE SUBJECT HOST`. None: no record."""
        query = 'max_over_time(ALERTS{{alertstate="firing",severity!="none"}}[{:.0f}s])'
        urls = [
            f"{_API}/query?{urlencode({'query': query.format(end - start + 1), 'time': end})}" for start, end in periods
        ]
        found: list[list[str] | None] = []
        for replicas in zip(*self._each(lambda host: self._send(host, urls)), strict=True):
            series = [each["metric"] for response in replicas for each in response["data"]["result"]]
            names = {" ".join(each[key] for key in ("code", "subject", "host") if key in each) for each in series}
            found.append(sorted(names - {""}) if series else None)
        return found

    def deliveries(self, since: float) -> list[Delivery]:
        command = ("journalctl", "--quiet", "--output=cat", f"--unit={alertmanager.UNIT}", f"--since=@{since:.0f}")
        logs = self._each(lambda host: run(self._fleet[host.name], command, timeout=_TIMEOUT_S))
        return sorted(each for log in logs for each in deliveries_in(log))

    def test(self) -> dict[str, str]:
        """Send a test alert of each severity. Returns `RECEIVER CHANNEL` -> its error; empty if it was delivered."""
        since, code = time.time() - 5, f"TEST-{secrets.token_hex(3).upper()}"
        body = [
            {
                "labels": {"alertname": "FourninesTest", "cloud": self._cloud.name, "code": code, "severity": level},
                "annotations": {"summary": "sent by nines alerts --test", "remedy": "Nothing."},
                "endsAt": (datetime.now(UTC) + timedelta(seconds=_TEST_S)).isoformat(),
            }
            for level in ("page", "ticket")
        ]
        self._each(lambda host: self._send(host, [f"http://{host.management}:{alertmanager.PORT}/api/v2/alerts"], body))
        errors = {
            f"{name} {channel}": f"timed out after {_TEST_S:g} s"
            for name, each in options(self._cloud).receivers.items()
            for channel, used in (("email", each.mail), ("webhook", each.webhook))
            if used
        }
        for _ in attempts(_TEST_S, 5):
            for each in self.deliveries(since):
                if each.code in (code, "") and errors.get(key := f"{each.receiver} {each.channel}"):
                    errors[key] = each.error
            if not any(errors.values()):
                break
        return errors

    def _send(self, host: Host, urls: Sequence[str], body: object = None) -> list[Any]:
        command, requests = ("python3", "-ISc", on_host("http_requests.py")), [[url, body] for url in urls]
        return json.loads(run(self._fleet[host.name], command, stdin=json.dumps(requests), timeout=_TIMEOUT_S))

    def _each(self, ask: Callable[[Host], T]) -> list[T]:
        def attempt(host: Host) -> list[T]:
            with contextlib.suppress(HostError):
                return [ask(host)]
            return []

        hosts = self._cloud.services[NAME].hosts
        if found := [each for result in parallel(attempt, hosts) for each in result]:
            return found
        names = ", ".join(host.name for host in hosts)
        raise NinesError(f"monitoring does not respond on {names}", "see nines status", code="MONITORING-UNREACHABLE")


def deliveries_in(log: str) -> list[Delivery]:
    """From Alertmanager's log. It names the receiver of a final failure only in the error's text."""
    found: list[Delivery] = []
    for line in log.splitlines():
        with contextlib.suppress(ValueError, KeyError, TypeError):
            entry = json.loads(line)
            if entry["msg"].startswith("Notify "):
                group = dict(re.findall(r'(\w+)="([^"]*)"', str(entry.get("aggrGroup"))))
                error, at = entry.get("err", ""), datetime.fromisoformat(entry["time"]).timestamp()
                names = f"{entry['receiver']}/{entry['integration']}" if "receiver" in entry else error
                states = [state in entry.get("alerts", state) for state in ("[active]", "[resolved]")]
                for receiver, channel in re.findall(r"([\w-]+)/(\w+)\[\d+\]", names):
                    found.append(
                        Delivery(
                            at, receiver, channel, group.get("code", ""), group.get("severity", ""), error, *states
                        )
                    )
    return found
