"""Instance HA's clients for Nova and Masakari, which authenticate as Nova's service user.

Masakari is notified once a host is off and barred. This relies on the following behaviour of Masakari 19:

- A notification of a stopped host sets it `on_maintenance`, and the API rejects further ones for it (409).
- The engine works on a host as long as the notification is `new` or `running`.
- If a guest is already being rebuilt, the engine resets its state and evacuates it again, which could start it twice.

So instance HA never evacuates a host concurrently with Masakari, nor notifies it while a guest is being evacuated.
"""

import time
from typing import Any, Literal

from fournines.services.instance_ha.onhost.server_groups import DETAILS
from fournines.services.openstack.common.onhost.openstack_client import ApiError, OpenStackClient

EVACUATE, STAY_OFF = "2.53", "2.95"
"""Nova's microversions with which an evacuated guest keeps its power state, and with which it is left stopped."""
DOWN_CELLS = "2.69"
"""The first microversion that lists the services of a down cell as UNKNOWN instead of omitting them."""
PAGE = 25
"""Servers per request. The list of a full host could time out at every attempt, and none of them would be evacuated."""
RecoveryState = Literal["due", "busy", "over"]
"""Masakari accepts a notification for the host; is processing one; or is finished and accepts no further one."""


class Nova(OpenStackClient):
    version = f"compute {EVACUATE}"

    def services(self) -> dict[str, dict[str, Any]]:
        """Host -> its nova-compute service record. Raises ApiError, also if a cell is down."""
        found = self.request("GET", "/os-services?binary=nova-compute", version=f"compute {DOWN_CELLS}")["services"]
        if any(each["status"] == "UNKNOWN" for each in found):
            raise ApiError("nova-api cannot reach the cell database")
        return {each["host"]: each for each in found}

    def guests(self, host: str) -> list[dict[str, Any]]:
        path = f"/servers/detail?all_tenants=1&host={host}&limit={PAGE}"
        page = self.request("GET", path)
        found: list[dict[str, Any]] = page["servers"]
        while page.get("servers_links"):
            page = self.request("GET", f"{path}&marker={found[-1]['id']}")
            found += page["servers"]
        # Nova may still list a guest that has just moved away.
        return [each for each in found if each["OS-EXT-SRV-ATTR:host"] == host]

    def guest(self, guest: str) -> dict[str, Any]:
        found = self.request("GET", f"/servers/{guest}", version=DETAILS)["server"]
        if "OS-EXT-SRV-ATTR:host" not in found:
            raise ApiError(f"nova-api cannot reach the cell database of {guest}")
        return found

    def find(self, path: str, version: str) -> dict[str, Any]:
        """See `server_groups.Get`."""
        try:
            return self.request("GET", path, version=version)
        except ApiError as error:
            if error.status == 404 and path.startswith(("/servers/", "/os-server-groups/")):
                return {}
            raise

    def destinations(self, source: str) -> dict[str, str]:
        """Each other host of the same cell that is enabled and up -> its zone."""
        cells = self.config.get("database_ports", {})
        return {
            name: each["zone"]
            for name, each in self.services().items()
            if name != source and cells.get(name) == cells.get(source)
            if each["status"] == "enabled" and each["state"] == "up"
        }

    def host_of(self, guest: str) -> str | None:
        """None: Nova has no such guest."""
        try:
            return self.guest(guest)["OS-EXT-SRV-ATTR:host"]
        except ApiError as error:
            if error.status == 404:
                return None
            raise

    def evacuations(self, host: str) -> list[dict[str, Any]]:
        """Unfinished evacuations from the host. States are queried in the order of progress, so none is missed."""
        path = f"/os-migrations?source_compute={host}&migration_type=evacuation&status="
        return [
            each
            for status in ("accepted", "pre-migrating")
            for each in self.request("GET", path + status)["migrations"]
        ]

    def migration_destinations(self, guest: str) -> list[str]:
        """Hosts that the guest is being live-migrated to."""
        return [each["dest_compute"] for each in self.request("GET", f"/servers/{guest}/migrations")["migrations"]]

    def action_log(self, guest: str, users_only: bool = False) -> list[str]:
        """The guest's instance actions, newest first: `create`, `stop`, `evacuate`... Omits a failed pause or
        suspend, which leaves the guest running. `users_only` omits Nova's own stop of a guest whose process ended."""
        found = self.request("GET", f"/servers/{guest}/os-instance-actions")["instanceActions"]
        found = [each for each in found if not users_only or each["user_id"]]
        return [
            each["action"] for each in found if not (each.get("message") and each["action"] in ("pause", "suspend"))
        ]

    def force_down(self, service: str, down: bool) -> None:
        self.request("PUT", f"/os-services/{service}", {"forced_down": down})

    def act(self, guest: str, body: object, version: str = EVACUATE) -> None:
        self.request("POST", f"/servers/{guest}/action", body, f"compute {version}")


class Masakari(OpenStackClient):
    # The first microversion that reports whether a segment is enabled.
    version = "instance-ha 1.2"
    doubt_s = 70.0
    """How long a notification without a response may still be accepted: HAProxy waits 60 s for the API."""

    def __init__(self, config: dict[str, Any], url: str) -> None:
        super().__init__(config, url)
        self.in_doubt: dict[str, float] = {}
        """Host -> time of a notification whose outcome is unknown."""

    def hosts(self) -> dict[str, dict[str, Any]]:
        """Host name -> Masakari's record, for the hosts of enabled segments. Raises ApiError."""
        segments = [each for each in self.request("GET", "/segments")["segments"] if each["enabled"]]
        listed = [self.request("GET", f"/segments/{segment['uuid']}/hosts")["hosts"] for segment in segments]
        return {each["name"]: each for hosts in listed for each in hosts}

    def recovery_state(self, host: str) -> RecoveryState:
        """Raises ApiError."""
        if time.monotonic() - self.in_doubt.get(host, -self.doubt_s) < self.doubt_s:
            return "busy"
        # In this order, a notification that arrives between the two queries shows up in the second.
        known = self.hosts().get(host)
        if known is None:
            # Masakari would reject or ignore a notification for this host.
            return "over"
        if any(self._has_stop_notification(known["uuid"], status) for status in ("new", "running")):
            return "busy"
        return "over" if known["on_maintenance"] else "due"

    def _has_stop_notification(self, host: str, status: str) -> bool:
        path = f"/notifications?type=COMPUTE_HOST&source_host_uuid={host}&status={status}"
        return any(each["payload"].get("event") == "STOPPED" for each in self.request("GET", path)["notifications"])

    def notify(self, host: str) -> None:
        """Request the evacuation of a host that is off and barred. Raises ApiError."""
        notification = {
            "type": "COMPUTE_HOST",
            "hostname": host,
            "generated_time": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
            # NORMAL means that the host's state is known for certain. Masakari ignores the notification otherwise.
            "payload": {"event": "STOPPED", "cluster_status": "OFFLINE", "host_status": "NORMAL"},
        }
        try:
            self.request("POST", "/notifications", {"notification": notification})
        except ApiError as error:
            if error.maybe_applied:
                self.in_doubt[host] = time.monotonic()
            raise

    def rearm(self, known: dict[str, Any]) -> bool:
        """Clear `on_maintenance`. Returns whether Masakari now accepts notifications for the host. Raises ApiError."""
        if known["on_maintenance"]:
            path = f"/segments/{known['failover_segment_id']}/hosts/{known['uuid']}"
            try:
                self.request("PUT", path, {"host": {"on_maintenance": False}})
            except ApiError as error:
                # 409 while any notification of the segment is in progress, or has failed and not yet expired.
                if error.status != 409:
                    raise
                return False
        return True
