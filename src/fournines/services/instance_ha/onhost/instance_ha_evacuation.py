"""Evacuates the guests of failed hosts. Guests that could not be evacuated are restored when their host returns."""

import time
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from fournines.services.instance_ha.onhost.instance_ha_apis import EVACUATE, STAY_OFF, Nova
from fournines.services.instance_ha.onhost.instance_ha_guests import GuestState, HostStates, guest_state, queue_of
from fournines.services.instance_ha.onhost.instance_ha_hosts import Watch
from fournines.services.instance_ha.onhost.instance_ha_policy import (
    HALTED,
    MOVABLE,
    Policy,
    failed_to_build,
    needs_stop,
    next_step,
    stopped_by_owner,
    was_moving,
)
from fournines.services.instance_ha.onhost.instance_ha_rollback import RELEASES
from fournines.services.instance_ha.onhost.instance_ha_volumes import ATTACHABLE, prepare
from fournines.services.instance_ha.onhost.server_groups import Move, plan
from fournines.services.openstack.common.onhost.openstack_client import ApiError

RETRY_S, MAX_RETRY_S = 10.0, 320.0
"""Initial and maximum delay of the exponential backoff between attempts to evacuate a guest."""
BATCH_S = 5.0
"""Time limit for one batch of evacuation requests, after which the hosts are polled again."""
LEFTOVER_S = 60.0
"""How long a process left by an interrupted evacuation is observed before it is destroyed."""
CONFIRM_ATTEMPTS = 4
"""After these, 150 s with the backoff, a guest leaves although its resize is not confirmed."""


class StrandedError(Exception):
    """A guest cannot be evacuated now. The message is the reason."""


@dataclass
class Evacuations:
    """Evacuation state. All of it is only a cache, which a restarted daemon rebuilds from Nova and the agents."""

    nova: Nova
    hosts: dict[str, Watch]
    secret: str
    others: HostStates = field(default_factory=HostStates)
    free: dict[str, list[dict[str, Any]]] = field(default_factory=dict[str, list[dict[str, Any]]])
    """Failed host -> the guests that were safe to evacuate at the last query."""
    tries: dict[str, dict[str, tuple[int, float]]] = field(default_factory=dict[str, dict[str, tuple[int, float]]])
    """Failed host -> guest -> (number of attempts, time of the last one)."""
    last_change: dict[str, tuple[object, float]] = field(default_factory=dict[str, tuple[object, float]])
    """Guest -> (its state and queue, when they last changed)."""
    leftovers: dict[str, dict[str, float]] = field(default_factory=dict[str, dict[str, float]])
    """Failed host -> guest with a leftover process on another host -> when that was first seen."""
    policy: Policy = field(default_factory=Policy)
    reasons: dict[str, str] = field(default_factory=dict[str, str])
    """Guest -> why its last attempt failed."""

    def refresh(self) -> None:
        """Take a snapshot of the agents' reports."""
        self.others = HostStates(
            {name: watch.report["running"] for name, watch in self.hosts.items() if watch.report},
            {name: watch.nova_started for name, watch in self.hosts.items() if watch.responding()},
            frozenset(name for name, watch in self.hosts.items() if watch.fenced),
        )

    def guest_states(self, host: str) -> tuple[dict[GuestState, list[str]], str]:
        """Ids of the host's guests by evacuation state, and why one of them is blocked. Raises ApiError."""
        found, blocker = defaultdict[GuestState, list[str]](list), ""
        free = self.free[host] = []
        before = {each["id"]: _state(each) for each in self.nova.guests(host)}
        records = self.nova.evacuations(host) if before else []
        for guest in self.nova.guests(host) if before else ():
            name, task = guest["id"], guest["OS-EXT-STS:task_state"]
            if failed_to_build(guest):
                continue
            if before.get(name) != _state(guest):
                # An evacuation may have started after the records were read, and already finished.
                found["moving"].append(name)
                continue
            own = [each for each in records if each["instance_uuid"] == name]
            migrating_to = self.nova.migration_destinations(name) if task == "migrating" else ()
            unchanged_s = self._unchanged_for(guest, queue_of(own, records))
            kind, why = guest_state(guest, own, migrating_to, self.others, unchanged_s)
            found[kind].append(name)
            if kind == "free":
                free.append(guest)
            if why:
                blocker = f"guest {name} cannot be evacuated yet: {why}"
        now, left = time.monotonic(), self.leftovers.get(host, {})
        self.leftovers[host] = {each: left.get(each, now) for each in found["left"]}
        return found, blocker

    def _unchanged_for(self, guest: dict[str, Any], queue: object) -> float:
        """Seconds since this process last saw the guest or its queue change."""
        name, now, latest = guest["id"], time.monotonic(), (_state(guest), queue)
        if name not in self.last_change or self.last_change[name][0] != latest:
            self.last_change[name] = latest, now
        return now - self.last_change[name][1]

    def evacuate(self, host: str) -> None:
        """Evacuate the guests that are safe to move and not in backoff."""
        began, tries = time.monotonic(), self.tries.setdefault(host, {})
        for guest in sorted(self.free[host], key=self.policy.rank):
            name, now = guest["id"], time.monotonic()
            times, last = tries.get(name, (0, 0.0))
            if times and now - last < min(RETRY_S * 2 ** min(times - 1, 9), MAX_RETRY_S):
                continue
            if now - began > BATCH_S:
                return
            tries[name] = times + 1, now
            self.reasons.pop(name, None)
            try:
                if text := self._move(guest, times):
                    log(f"{host}: guest {name} {text}")
                else:
                    # Waiting for another member of its group is no reason to back off further.
                    tries[name] = max(times, 1), now
            except (ApiError, StrandedError) as error:
                self.reasons[name] = str(error)
                log(f"{host}: guest {name} cannot be evacuated: {error}")

    def stranded(self, host: str) -> list[dict[str, str]]:
        """The id, name and reason of each guest that is still on the host after a failed attempt."""
        return [
            {"id": each["id"], "name": each.get("name", ""), "reason": reason}
            for each in self.free.get(host, ())
            if each["id"] in self.tries.get(host, {})
            if (reason := self.reasons.get(each["id"]) or each.get("fault", {}).get("message"))
        ]

    def _move(self, guest: dict[str, Any], attempt: int) -> str:
        """Take the next step. Returns text for the log; empty if the guest waits for another.

        Raises ApiError, StrandedError.
        """
        name, step = guest["id"], next_step(guest)
        if obstacle := self.policy.obstacle(guest):
            raise StrandedError(obstacle)
        # Nova cannot evacuate to a host where an earlier attempt, or a resize, left the libvirt domain defined.
        self._destroy(guest["OS-EXT-SRV-ATTR:host"], name, "off")
        if _state(details := self.nova.guest(name)) != _state(guest):
            return "changed state; checking again"
        if step == "evacuate":
            return self._request_evacuation(details, attempt)
        if step == "delete":
            # The host failed during the delete. Nova deletes locally while the host is down.
            self.nova.request("DELETE", f"/servers/{name}")
            return "had a pending delete, and is now deleted"
        if step == "confirm" and attempt < CONFIRM_ATTEMPTS and self._confirm_resize(name):
            return "had an unconfirmed resize, which is being confirmed"
        state, task = guest["OS-EXT-STS:vm_state"], guest["OS-EXT-STS:task_state"]
        # If it cannot leave anyway, a suspended guest should keep its saved memory.
        if state in HALTED and not task and not self._possible_move(details, stop=True):
            return ""
        if state == "suspended" and not task and self._try_evacuation(name):
            return "is being evacuated"
        # If the task is in fact still running, the next round shows it.
        self.nova.act(name, {"os-resetState": {"state": "error"}})
        return f"was {f'stuck in {task}' if task else state}; state reset"

    def _try_evacuation(self, guest: str) -> bool:
        """False if only the guest's state is in the way, which Nova checks last. Raises ApiError for any other refusal.

        That is how to learn of a TPM: the API does not show the image properties of a volume-backed guest.
        """
        try:
            self.nova.act(guest, {"evacuate": {}}, STAY_OFF)
        except ApiError as error:
            if error.status != 409:
                raise
            return False
        return True

    def _confirm_resize(self, guest: str) -> bool:
        """The resize's source host confirms it. False if that is down too. Raises ApiError."""
        try:
            self.nova.act(guest, {"confirmResize": None})
        except ApiError as error:
            # 400: it is already being confirmed.
            if error.status not in (400, 409):
                raise
            return error.status == 400
        return True

    def _request_evacuation(self, guest: dict[str, Any], attempt: int) -> str:
        name = guest["id"]
        actions = self.nova.action_log(name)
        if was_moving(guest, actions):
            self._roll_back(guest)
        stop = needs_stop(guest, actions)
        if not (move := self._possible_move(guest, stop=stop)):
            return ""
        self._prepare_volumes(guest)
        # A host may reject it for what Placement does not know, such as its NUMA layout.
        target: dict[str, object] = {"host": move.hosts[attempt % len(move.hosts)]} if move.hosts else {}
        if move.verb == "force":
            target["force"] = True
        if stop:
            # Nova would start any guest that it evacuates from ERROR.
            self.nova.act(name, {"os-resetState": {"state": "active"}})
        self.nova.act(name, {"evacuate": target}, STAY_OFF if stop else EVACUATE)
        return "is being evacuated"

    def _prepare_volumes(self, guest: dict[str, Any]) -> None:
        """Raises StrandedError. A volume that cannot be read is left to Nova."""
        for volume in (each["id"] for each in guest.get("os-extended-volumes:volumes_attached", ())):
            prefix = f"{guest['OS-EXT-SRV-ATTR:host']}: guest {guest['id']}: volume {volume}"
            try:
                status, ready = prepare(self.nova, volume)
            except ApiError as error:
                log(f"{prefix}: {error}")
                continue
            if not ready:
                raise StrandedError(f"Cinder cannot attach its volume {volume}, which has the status {status}")
            if status not in ATTACHABLE:
                log(f"{prefix} was {status}; status reset")

    def _roll_back(self, guest: dict[str, Any]) -> None:
        """An error is only logged: a leak must not keep the guest down."""
        prefix = f"{guest['OS-EXT-SRV-ATTR:host']}: guest {guest['id']}"
        for release in RELEASES:
            try:
                for what in release(self.nova, guest):
                    log(f"{prefix}: released {what}")
            except ApiError as error:
                log(f"{prefix}: cannot roll back its interrupted migration: {error}")

    def _possible_move(self, guest: dict[str, Any], *, stop: bool) -> Move | None:
        """None: it waits for another member of its group. Raises StrandedError."""
        move = self._plan(guest)
        if move.verb == "stay":
            raise StrandedError(move.why)
        if move.verb == "force" and stop:
            # No microversion has both.
            raise StrandedError("it is not running, and can only follow another member of its affinity group")
        return None if move.verb == "wait" else move

    def _plan(self, guest: dict[str, Any]) -> Move:
        """Without a server group, or if that cannot be read, Nova's scheduler decides alone."""
        host = guest["OS-EXT-SRV-ATTR:host"]
        try:
            if guest.get("server_groups"):
                zones = self.nova.destinations(host)
                responding = {name: zones[name] for name in zones if name in self.others.nova_started}
                return plan(self.nova.find, guest, responding)[0]
        except ApiError as error:
            log(f"{host}: guest {guest['id']}: cannot read its server group: {error}")
        return Move("schedule")

    def _destroy(self, host: str, guest: str, kind: str) -> None:
        """Destroy the guest's domains on hosts other than `host`, if `running` or `off` as given. Raises ApiError."""
        for name, watch in self.hosts.items():
            if name != host and watch.responding() and watch.has(guest, kind):
                watch.send("end", [guest], self.secret)
                log(f"{host}: guest {guest}: destroyed a leftover domain on {name}")

    def destroy_leftovers(self, host: str) -> None:
        """Only for a host that is off or has rebooted, so that it has no operation in progress on these guests."""
        for guest, since in self.leftovers.get(host, {}).items():
            if time.monotonic() - since <= LEFTOVER_S:
                continue
            try:
                now = self.nova.guest(guest)
                if now["OS-EXT-STS:task_state"]:
                    # Leave the process running until it is clear that the task is abandoned.
                    self.nova.act(guest, {"os-resetState": {"state": "error"}})
                elif now["OS-EXT-SRV-ATTR:host"] == host:
                    self._destroy(host, guest, "running")
            except ApiError as error:
                log(f"{host}: guest {guest}: {error}")

    def restore_guests(self, host: str) -> None:
        """Restore the power state of guests that could not be evacuated, which Nova does not do. Call it after the
        returned host's nova-compute has started its other guests. Raises ApiError."""
        for guest in self.nova.guests(host):
            name, state, task = guest["id"], guest["OS-EXT-STS:vm_state"], guest["OS-EXT-STS:task_state"] or ""
            idle = state == "stopped" and not task
            if idle or state not in MOVABLE or failed_to_build(guest) or self.hosts[host].has(name, "running"):
                continue
            try:
                actions = self.nova.action_log(name)
                if actions and actions[0] in ("evacuate", "rebuild", "resetState"):
                    self.nova.act(name, {"os-resetState": {"state": "active"}})
                    self.nova.act(
                        name, {"os-stop": None} if stopped_by_owner(actions) else {"reboot": {"type": "HARD"}}
                    )
                    log(f"{host}: guest {name} was not evacuated; restored its power state")
            except ApiError as error:
                if error.status not in (400, 404, 409):
                    raise
                # One guest that Nova refuses to start must not delay the host's return.
                log(f"{host}: guest {name} could not be restarted: {error}")


def _state(guest: dict[str, Any]) -> tuple[object, ...]:
    """A value that differs after every change of the guest."""
    return tuple(guest[each] for each in ("updated", "OS-EXT-STS:task_state", "OS-EXT-STS:vm_state"))


def log(text: str) -> None:
    print(text, flush=True)
