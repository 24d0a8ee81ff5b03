"""Moves guests away from hosts that are gone, and gives those back that nobody could move; joined before
`instance_ha.py` on the hosts."""

import time
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from fournines.services.instance_ha.onhost.instance_ha_apis import EVACUATE, STAY_OFF, AskError, Nova
from fournines.services.instance_ha.onhost.instance_ha_guests import Others, Stand, stand
from fournines.services.instance_ha.onhost.instance_ha_hosts import Watch

AGAIN_S, RARELY_S = 10.0, 320.0
"""Between the first two tries to move a guest, then twice as long each time; and at most."""
AT_ONCE_S = 5.0
"""For which guests are moved before other hosts are looked at again."""
LEFT_S = 60.0
"""For which a process that an interrupted move left is seen before it is ended."""
MOVABLE = ("active", "stopped", "error")
DELETING = ("deleting", "soft-deleting")


@dataclass
class Moves:
    """Of guests. Whatever it remembers only spares time: a new copy finds out the same by asking."""

    nova: Nova
    hosts: dict[str, Watch]
    secret: str
    others: Others = field(default_factory=Others)
    free: dict[str, list[dict[str, Any]]] = field(default_factory=dict[str, list[dict[str, Any]]])
    """Lost host -> its guests that can be moved, as they were seen last."""
    tries: dict[str, dict[str, tuple[int, float]]] = field(default_factory=dict[str, dict[str, tuple[int, float]]])
    """Lost host -> guest -> how often it was tried to move it, and when last."""
    news: dict[str, tuple[object, float]] = field(default_factory=dict[str, tuple[object, float]])
    """Guest -> what Nova says of it and of its evacuations, and since when."""
    left: dict[str, dict[str, float]] = field(default_factory=dict[str, dict[str, float]])
    """Lost host -> guest of which a move left a process elsewhere -> when that was first seen."""

    def look(self) -> None:
        """At what the hosts said."""
        self.others = Others(
            {name: watch.said["running"] for name, watch in self.hosts.items() if watch.said},
            {name: watch.began for name, watch in self.hosts.items() if watch.heard()},
            frozenset(name for name, watch in self.hosts.items() if watch.fenced),
        )

    def stands(self, host: str) -> tuple[dict[Stand, list[str]], str]:
        """Ids of its guests that can be moved, by how they stand; and why one is not. Raises AskError."""
        found, told = defaultdict[Stand, list[str]](list), ""
        free = self.free[host] = []
        before = {each["id"]: _state(each) for each in self.nova.guests(host)}
        records = self.nova.evacuations(host) if before else []
        for guest in self.nova.guests(host) if before else ():
            name, task = guest["id"], guest["OS-EXT-STS:task_state"]
            if guest["OS-EXT-STS:vm_state"] not in MOVABLE and task not in DELETING:
                continue
            if before.get(name) != _state(guest):
                # An evacuation may have begun after the records were asked for, and have ended.
                found["moving"].append(name)
                continue
            own = [each for each in records if each["instance_uuid"] == name]
            sent = self.nova.sent(name) if task == "migrating" else ()
            how, why = stand(guest, own, sent, self.others, self._quiet(guest, own))
            found[how].append(name)
            if how == "free":
                free.append(guest)
            if why:
                told = f"guest {name} is not moved: {why}"
        now, left = time.monotonic(), self.left.get(host, {})
        self.left[host] = {each: left.get(each, now) for each in found["left"]}
        return found, told

    def _quiet(self, guest: dict[str, Any], own: object) -> float:
        """Seconds for which this copy has seen no change of it."""
        name, now, latest = guest["id"], time.monotonic(), (_state(guest), own)
        if name not in self.news or self.news[name][0] != latest:
            self.news[name] = latest, now
        return now - self.news[name][1]

    def evacuate(self, host: str) -> None:
        """Its guests that can be, unless it was tried not long ago."""
        began, tries = time.monotonic(), self.tries.setdefault(host, {})
        for guest in self.free[host]:
            name, now = guest["id"], time.monotonic()
            times, last = tries.get(name, (0, 0.0))
            if times and now - last < min(AGAIN_S * 2 ** (times - 1), RARELY_S):
                continue
            if now - began > AT_ONCE_S:
                return
            tries[name] = times + 1, now
            try:
                # Nova takes no guest to where an earlier move left its definition.
                self._end(host, name, "off")
                say(f"{host}: guest {name} {self._move(guest)}")
            except AskError as error:
                say(f"{host}: guest {name} could not be moved: {error}")

    def _move(self, guest: dict[str, Any]) -> str:
        """To wherever Nova's scheduler chooses. What was done. Raises AskError."""
        name, task = guest["id"], guest["OS-EXT-STS:task_state"]
        if _state(self.nova.guest(name)) != _state(guest):
            return "has just changed, and is looked at again"
        if task in DELETING:
            # Its host did not come to it; where that is down, Nova does it without.
            self.nova.ask("DELETE", f"/servers/{name}")
            return "was being deleted, and is"
        if task:
            # Should somebody go on with it all the same, the next look shows that.
            self.nova.act(name, {"os-resetState": {"state": "error"}})
            return f"is to be moved: nobody goes on with {task}"
        version = EVACUATE
        if guest["OS-EXT-STS:vm_state"] == "error" and _rests(self.nova.deeds(name)):
            # Nova starts whatever is in ERROR.
            self.nova.act(name, {"os-resetState": {"state": "active"}})
            version = STAY_OFF
        self.nova.act(name, {"evacuate": {}}, version)
        return "is moved"

    def _end(self, host: str, guest: str, how: str) -> None:
        """What is left of this guest of `host` on others, `running` or `off`. Raises AskError."""
        for name, watch in self.hosts.items():
            if name != host and watch.heard() and watch.has(guest, how):
                watch.tell("end", [guest], self.secret)
                say(f"{host}: guest {guest}: what a move had left on {name} was ended")

    def end_left(self, host: str) -> None:
        """For a host that is off, or has started anew: nobody there is at work on them."""
        for guest, since in self.left.get(host, {}).items():
            if time.monotonic() - since <= LEFT_S:
                continue
            try:
                now = self.nova.guest(guest)
                if now["OS-EXT-STS:task_state"]:
                    # It runs on while it is waited for whether somebody goes on with that.
                    self.nova.act(guest, {"os-resetState": {"state": "error"}})
                elif now["OS-EXT-SRV-ATTR:host"] == host:
                    self._end(host, guest, "running")
            except AskError as error:
                say(f"{host}: guest {guest}: {error}")

    def give_back(self, host: str) -> None:
        """Start those, where they were, that nobody could move: Nova leaves them as they are. For a host whose
        nova-compute has started all others. Raises AskError."""
        for guest in self.nova.guests(host):
            name, state, task = guest["id"], guest["OS-EXT-STS:vm_state"], guest["OS-EXT-STS:task_state"] or ""
            idle = state == "stopped" and not task
            if idle or state not in MOVABLE or self.hosts[host].has(name, "running"):
                continue
            try:
                deeds = self.nova.deeds(name)
                if deeds and deeds[0] in ("evacuate", "rebuild", "resetState"):
                    self.nova.act(name, {"os-resetState": {"state": "active"}})
                    self.nova.act(name, {"os-stop": None} if _rests(deeds) else {"reboot": {"type": "HARD"}})
                    say(f"{host}: guest {name} could not be moved, and is as it was before")
            except AskError as error:
                if error.status not in (400, 404, 409):
                    raise
                # One that Nova refuses to start keeps nobody else waiting.
                say(f"{host}: guest {name} could not be started again: {error}")


def _state(guest: dict[str, Any]) -> tuple[object, ...]:
    """Differs after each change."""
    return tuple(guest[each] for each in ("updated", "OS-EXT-STS:task_state", "OS-EXT-STS:vm_state"))


def _rests(deeds: Iterable[str]) -> bool:
    """Its owner wants it switched off. Nothing else tells of that once a move has failed."""
    powers = ("create", "start", "stop", "reboot", "restore", "unshelve")
    return next((each for each in deeds if each in powers), "") == "stop"


def say(text: str) -> None:
    print(text, flush=True)
