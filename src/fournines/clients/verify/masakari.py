"""Masakari: a failover segment, and a harmless "host started" notification that reaches an engine over the broker."""

from __future__ import annotations

import time
from typing import Any

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import want

_VERSION = {"OpenStack-API-Version": "instance-ha 1.2"}
"""From this microversion on, a segment has an `enabled` field."""


class Masakari(Trip):
    name = "masakari"

    def clean(self, at: Client) -> None:
        for segment in self._segments(at):
            if segment["name"] == NAME:
                at.sdk.session.delete(f"{self._url(at)}/segments/{segment['uuid']}")

    def go(self, at: Client) -> str:
        body = {"segment": {"name": NAME, "recovery_method": "auto", "service_type": "compute"}}
        at.sdk.session.post(f"{self._url(at)}/segments", json=body)
        segments = self._segments(at)
        want(any(each["name"] == NAME for each in segments), "the created segment is not listed")
        self.clean(at)
        others = [each for each in segments if each["name"] != NAME]
        hosts = [host for each in others if each["enabled"] for host in self._hosts(at, each["uuid"])]
        if others and not any(each["enabled"] for each in others):
            return "a segment; no notification sent, as the hosts' segments are disabled"
        want(hosts, "no compute host is in a failover segment")
        # Masakari rejects notifications for a host that is being recovered.
        free = [host["name"] for host in hosts if not host["on_maintenance"]]
        if not free:
            return "a segment; no notification sent, as all hosts are on_maintenance"
        self._notify(at, free[0])
        return f"{len(hosts)} compute hosts known, a segment, a notification processed"

    def _notify(self, at: Client, host: str) -> None:
        notification = {
            "type": "COMPUTE_HOST",
            "hostname": host,
            "generated_time": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
            "payload": {"event": "STARTED", "cluster_status": "ONLINE", "host_status": "NORMAL"},
        }
        answer = at.sdk.session.post(f"{self._url(at)}/notifications", json={"notification": notification})
        uuid: str = answer.json()["notification"]["notification_uuid"]

        def finished() -> bool:
            current = at.sdk.session.get(f"{self._url(at)}/notifications/{uuid}").json()["notification"]
            want(current["status"] in ("new", "running", "finished"), f"a notification is {current['status']}")
            return current["status"] == "finished"

        at.wait(finished, "an engine to process a notification")

    def _hosts(self, at: Client, segment: str) -> list[dict[str, Any]]:
        return at.sdk.session.get(f"{self._url(at)}/segments/{segment}/hosts").json()["hosts"]

    def _segments(self, at: Client) -> list[dict[str, Any]]:
        return at.sdk.session.get(f"{self._url(at)}/segments", headers=_VERSION).json()["segments"]

    def _url(self, at: Client) -> str:
        return at.cloud.url(self.name)
