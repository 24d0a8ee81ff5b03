"""Nova's view of one compute host, and where its guests may go. Reads raise WaitError."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from typing import Any

from fournines.clients.verify.client import failures
from fournines.errors import HostError
from fournines.model.steps import Command
from fournines.ops.maintain._guests import Guest
from fournines.ops.maintain.site import Site, api_read
from fournines.services.instance_ha.onhost.server_groups import DETAILS, MIGRATIONS, Move, plan
from fournines.services.openstack.nova.compute import ACCEPTS_AFFINITY_GROUPS

HOST = "OS-EXT-SRV-ATTR:host"
WITH_TPM = Command.shell(
    """grep -lsZ '<tpm ' "$NINES_ROOT"/run/libvirt/qemu/*.xml | xargs -0r sed -n 's,.*<uuid>\\(.*\\)</uuid>,\\1,p'""",
    timeout=60,
)
"""Lists the running guests that have a TPM. Nova's API does not show the image properties of a volume-backed one."""


class Nova:
    def __init__(self, site: Site, host: str) -> None:
        self.site, self.host = site, host
        self.sdk: Any = site.client().sdk
        self._tpm: dict[str, bool] = {}

    def get(self, path: str, version: str = DETAILS) -> dict[str, Any]:
        """Empty for a 404: customers may delete anything at any time."""

        def read() -> dict[str, Any]:
            if (answer := self._request("GET", path, version)).status_code == 404:
                return {}
            answer.raise_for_status()
            return answer.json()

        return api_read(read)

    def put(self, path: str, body: object) -> None:
        """Idempotent, and so retried like a read."""
        api_read(lambda: self._request("PUT", path, DETAILS, body).raise_for_status())

    def send(self, method: str, path: str, body: object = None, version: str = DETAILS) -> tuple[int, str]:
        """The status and the error, if any. Status 0: no response, but Nova may have accepted the request."""
        try:
            answer = self._request(method, path, version, body)
        except failures() as error:
            return 0, " ".join(str(error).split())[:200]
        status = answer.status_code
        return status, f"HTTP {status} {' '.join(answer.text.split())[:300]}" if status >= 400 else ""

    def _request(self, method: str, path: str, version: str, body: object = None) -> Any:
        service, microversion = version.split()
        return getattr(self.sdk, service).request(path, method, json=body, microversion=microversion)

    def server(self, guest: str) -> dict[str, Any]:
        """Empty if it is deleted, or its cell is down."""
        found = self.get(f"/servers/{guest}").get("server", {})
        return found if HOST in found else {}

    def guests(self) -> list[Guest]:
        listed = self.get(f"/servers/detail?all_tenants=1&host={self.host}", "compute 2.53")["servers"]
        # Nova may still list a guest that has just migrated away.
        own = (Guest.parse(each) for each in listed if each[HOST] == self.host)
        return sorted(own, key=lambda each: (each.name, each.id))

    def migrations(self, query: str) -> list[dict[str, Any]]:
        return self.get(f"/os-migrations?{query}", MIGRATIONS)["migrations"]

    def services(self) -> dict[str, dict[str, Any]]:
        return {each["host"]: each for each in self.get("/os-services?binary=nova-compute")["services"] if "id" in each}

    def destinations(self) -> dict[str, str]:
        """Host -> zone. No guest migrates to another cell."""
        cloud = self.site.cloud
        excluded = {self.host, *(each.name for each in cloud.hosts if each.cell != cloud.host(self.host).cell)}
        return {
            name: each["zone"]
            for name, each in self.services().items()
            if name not in excluded and (each["status"], each["state"]) == ("enabled", "up")
        }

    def move(self, guest: Guest, guests: Sequence[Guest], zones: Mapping[str, str]) -> Move:
        """What to do about one of the host's `guests`. An affinity group leaves only if all its members can."""
        if guest.kind == "immovable":
            return Move("stay", why=guest.reason)
        if guest.kind == "live" and self._runs_with_tpm(guest, guests):
            return Move("stay", why="it has a vTPM, and can migrate only when stopped")
        if guest.kind == "busy":
            return Move("wait", why=f"it is still {guest.task or 'building'}")
        if not (server := self.server(guest.id)) or server[HOST] != self.host or Guest.parse(server) != guest:
            return Move("wait", why="its state is changing")
        move, group = plan(self.get, server, zones)
        if move.verb == "schedule" and move.hosts:
            # Afterwards the scheduler can choose among all hosts.
            return Move("wait", why="another member of its server group is moving")
        if move.verb != "force" or group is None:
            return move
        members = [each for each in guests if each.id in {other.id for other in group.others}]
        staying = [each for each in members if each.kind == "immovable" or self._runs_with_tpm(each, guests)]
        if others := staying or [each for each in members if each.kind == "busy"]:
            why = f"its affinity group {group.name} keeps it with {others[0].text}"
            return Move("wait" if others[0].kind == "busy" else "stay", why=why)
        if guest.kind == "cold":
            return Move("stay", why=f"it can only follow a running member of its affinity group {group.name}")
        if host := next((each for each in move.hosts if not group.others or self._accepts_groups(each)), None):
            return Move("force", (host,))
        return Move("stay", why=f"its affinity group {group.name} can move only after nines apply")

    def _runs_with_tpm(self, guest: Guest, guests: Sequence[Guest]) -> bool:
        """Asks the host once for all its `guests`. If it does not respond, Nova still refuses the guest itself."""
        if guest.running and guest.id not in self._tpm:
            self._tpm |= {each.id: False for each in (guest, *guests) if each.running and each.id not in self._tpm}
            with contextlib.suppress(HostError):
                self._tpm |= dict.fromkeys(self.site.run(self.host, WITH_TPM).split(), True)
        return guest.running and self._tpm[guest.id]

    def _accepts_groups(self, host: str) -> bool:
        try:
            self.site.run(host, ACCEPTS_AFFINITY_GROUPS)
        except HostError:
            return False
        return True
