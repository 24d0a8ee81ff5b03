"""Evacuates the guests of failed compute hosts and restarts crashed guests. Pacemaker runs one copy in the cluster.

    instance_ha.py run                   the daemon, run by instance-ha.service
                   check                 prints the latest state; exits 0 if it is polling here or runs elsewhere
                   confirm HOST OUTAGE   the operator found HOST powered off during that outage (`nines lost`)

The daemon polls every compute host once a second, and `decide` chooses the actions. With Masakari, `move` sends a
notification to its engine; guests that the engine leaves behind are then evacuated from here.

The daemon has no durable state. Nova's `forced_down` shows a successor which hosts need checks before admission. After
an interruption the successor fences again, which is harmless for a host that is off, and continues. An operator's
confirmation is lost with the process, because a successor cannot know whether the host was up in between.
"""

import json
import math
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field
from itertools import repeat
from typing import Any

from fournines.services.instance_ha.onhost.instance_ha_apis import Masakari, Nova, RecoveryState
from fournines.services.instance_ha.onhost.instance_ha_crashes import CrashedGuests
from fournines.services.instance_ha.onhost.instance_ha_evacuation import Evacuations, log
from fournines.services.instance_ha.onhost.instance_ha_guests import timestamp
from fournines.services.instance_ha.onhost.instance_ha_hosts import Watch, power_returning_since, still_booting
from fournines.services.instance_ha.onhost.instance_ha_policy import Policy, failed_to_build
from fournines.services.instance_ha.onhost.instance_ha_rule import (
    GUESTS_REMAIN,
    MAINTAINED,
    Action,
    Compute,
    counted,
    decide,
    to_power_on,
)
from fournines.services.instance_ha.onhost.instance_ha_state import STATE, check, confirm, take_confirmation, write_json
from fournines.services.onhost.uptime import uptime
from fournines.services.openstack.common.onhost.openstack_client import ApiError

CONFIG = "/etc/fournines/instance-ha.json"
BLOCKLIST_S = 30 * 86400
"""Expiry of a blocklist entry, if the host is never admitted again."""
NOVA_CACHE_S = 5.0
"""Minimum interval of Nova queries while every host is healthy, or down with nothing left to do."""
SUSPECT_POLLS = 2
"""Consecutive missed polls after which a host is suspect."""
NOTIFY_EVERY_S = 20.0
"""Minimum interval of notifications to Masakari for one host."""


@dataclass
class Program:
    """The control loop, with all side effects."""

    config: dict[str, Any]
    nova: Nova = field(init=False)
    hosts: dict[str, Watch] = field(init=False)
    busy: set[str] = field(default_factory=set[str])
    """Hosts for which a background action is running."""
    evacuations: Evacuations = field(init=False)
    notified_at: dict[str, float] = field(default_factory=dict[str, float])
    """Host -> time of its last notification to Masakari."""
    crashes: CrashedGuests = field(default_factory=CrashedGuests)
    heartbeats: dict[str, str] = field(default_factory=dict[str, str])
    """Admitted host that has not yet recovered -> its last nova-compute heartbeat before admission."""
    logged: dict[str, str] = field(default_factory=dict[str, str])
    masakari: Masakari | None = None
    recoveries: dict[str, RecoveryState] = field(default_factory=dict[str, RecoveryState])
    """Barred host with guests -> the state of Masakari's recovery."""
    unknown: dict[str, str] = field(default_factory=dict[str, str])
    """Barred host -> why the state of its evacuation is unknown."""
    to_rearm: set[str] = field(default_factory=set[str])
    """Hosts that Masakari may still have `on_maintenance`."""
    rearmed_at: float = -NOVA_CACHE_S
    masakari_error: str = ""
    """The error of the last attempt to clear `on_maintenance`."""
    seen: list[Compute] = field(default_factory=list[Compute])
    queried_at: float = -NOVA_CACHE_S
    majority_lost_at: float = -math.inf
    """When a majority of hosts was last unresponsive."""
    nova_since: float = 0.0
    """When Nova first responded to this process."""
    powered_on_at: dict[str, float] = field(default_factory=dict[str, float])

    def __post_init__(self) -> None:
        self.nova = Nova(self.config, self.config["nova"])
        if url := self.config["masakari"]:
            self.masakari = Masakari(self.config, url)
            self.to_rearm = set(self.config["hosts"])
        self.hosts = {name: Watch(address) for name, address in self.config["hosts"].items()}
        policy = Policy(self.config.get("priorities", {}), self.config.get("excluded", ()))
        self.evacuations = Evacuations(self.nova, self.hosts, self.config["secret"], policy=policy)

    def forever(self) -> None:
        interval = float(self.config["interval"])
        with ThreadPoolExecutor(min(64, len(self.hosts))) as pool:
            while True:
                began = time.monotonic()
                list(pool.map(Watch.poll, self.hosts.values(), repeat(float(self.config["timeout"]))))
                self.take_confirmations()
                reconnecting = self.reconnecting()
                problem = ""
                actions: list[Action] = []
                computes: list[Compute] = []
                try:
                    computes = self.observe()
                    booting = self.booting()
                    actions = decide(computes, int(self.config["most"]), reconnecting=reconnecting, booting=booting)
                    problem = self.carry_out_all(actions, {each.name: each for each in computes})
                    self.crashes.restart(self.nova, self.hosts)
                    self.power_on_evacuated(computes)
                except (ApiError, RuntimeError) as error:
                    problem = str(error)
                self.rearm()
                self._log_changes(actions, problem)
                waits = {action.host: action.why for action in actions if action.verb == "wait"} | self.unknown
                state = {"hosts": [asdict(each) for each in computes], "problem": problem, "waits": waits}
                stranded = {each.name: self.evacuations.stranded(each.name) for each in computes if each.tried}
                write_json(STATE, {**state, **self.outages(), "stranded": stranded})
                time.sleep(max(0.0, began + interval - time.monotonic()))

    def outages(self) -> dict[str, dict[str, str]]:
        """For the state file: each unresponsive host's outage id and fencing error."""
        silent = {name: watch for name, watch in self.hosts.items() if watch.missed >= int(self.config["fall"])}
        failed = {name: watch.fence_error for name, watch in silent.items() if watch.fence_error and not watch.fenced}
        return {"outages": {name: watch.outage for name, watch in silent.items()}, "fence_errors": failed}

    def take_confirmations(self) -> None:
        """A confirmation is used once, and only for the outage that it names."""
        for name, watch in self.hosts.items():
            outage = take_confirmation(name) if watch.missed >= int(self.config["fall"]) else ""
            if outage and outage == watch.outage and not watch.fenced:
                log(f"{name}: confirmed off by the operator")
                watch.confirmed = True
                self._mark_off(name)

    def reconnecting(self) -> bool:
        """Whether a majority of hosts was recently unresponsive. The last hosts to reconnect get the usual failure
        detection time. Works without Nova, which the same network fault may have cut off."""
        now = time.monotonic()
        watches = [self.hosts[each.name] for each in counted(self.seen)] if self.seen else [*self.hosts.values()]
        if 2 * sum(watch.missed >= SUSPECT_POLLS for watch in watches) > len(watches):
            self.majority_lost_at = now
        grace = int(self.config["fall"]) * max(float(self.config["interval"]), float(self.config["timeout"]))
        return now - self.majority_lost_at < grace

    def booting(self) -> set[str]:
        """The hosts that may still be booting after a power cut. Nova responds once the last controller is back."""
        now = time.monotonic()
        self.nova_since = self.nova_since or now
        arrivals = [now - uptime(), self.nova_since, *(it.booted for it in self.hosts.values() if it.responding())]
        return still_booting(self.hosts, power_returning_since(arrivals, now, self.config.get("boot_grace", 0)))

    def observe(self) -> list[Compute]:
        """The current state of the hosts. Omits those that have neither responded nor timed out yet, and unresponsive
        ones that Nova never knew, which have no guests. Raises ApiError."""
        fall = int(self.config["fall"])
        settled = len(self.seen) == len(self.hosts) and all(
            _settled(each, self.hosts[each.name], fall) for each in self.seen
        )
        if settled and time.monotonic() - self.queried_at < NOVA_CACHE_S:
            return self.seen
        self.queried_at = time.monotonic()
        services = self.nova.services()
        for name in self.hosts.keys() & services.keys():
            if heartbeat := services[name].get("updated_at"):
                self.hosts[name].note_heartbeat(timestamp(heartbeat))
        self.evacuations.refresh()
        self.seen = [
            self.compute(name, watch, services.get(name))
            for name, watch in self.hosts.items()
            if (watch.missed >= fall or watch.report is not None) and (watch.missed < fall or name in services)
        ]
        return self.seen

    def compute(self, name: str, watch: Watch, service: dict[str, Any] | None) -> Compute:
        barred = bool(service and service["forced_down"])
        if name in self.busy:
            return Compute(name, answers=False, fencing=True, barred=barred)
        self.unknown.pop(name, None)
        answers = watch.missed < int(self.config["fall"])
        doubtful = answers and watch.missed >= SUSPECT_POLLS
        report = (watch.report or {}) if answers else {}
        reason = (service or {}).get("disabled_reason") or ""
        marked = bool(service and service["status"] == "disabled" and reason.startswith(MAINTAINED))
        drained = reason == GUESTS_REMAIN and not barred
        maintained = marked and (answers or drained or not self._has_guests_to_recover(name, barred))
        admitted = bool(report.get("admitted"))
        if answers and admitted and not barred:
            self.heartbeats.pop(name, None)
            return Compute(name, answers, doubtful, maintained=maintained)
        states, why = self.evacuations.guest_states(name) if barred else ({}, "")
        if self.masakari and any(states.values()):
            self.recoveries[name] = self._recovery_state(self.masakari, name)
            if self.recoveries[name] == "busy":
                # Masakari owns all the guests, including those still in its queue.
                states, why = {"moving": [each for found in states.values() for each in found]}, ""
        if why:
            self.unknown.setdefault(name, why)
        free, tried = states.get("free", ()), self.evacuations.tries.get(name, {})
        return Compute(
            name,
            answers,
            doubtful,
            admitted,
            fenced=watch.fenced,
            confirmed=watch.confirmed,
            in_vain=watch.in_vain,
            barred=barred,
            maintained=maintained,
            waiting=tuple(each for each in free if each not in tried),
            tried=tuple(each for each in free if each in tried),
            moving=tuple(states.get("moving", ())),
            unclear=(*states.get("unclear", ()), *states.get("left", ())),
            # Once admitted, the host may start a guest that was moving to it when it failed.
            strays=() if name in self.heartbeats else self._strays(name, report.get("running", ())),
        )

    def _strays(self, host: str, running: Iterable[str]) -> tuple[str, ...]:
        """Running guests that Nova has on another host. Not deleted ones: Nova deletes locally if a host is down."""
        own = {each["id"] for each in self.nova.guests(host)} if running else set[str]()
        return tuple(each for each in running if each not in own and self.nova.host_of(each) not in (None, host))

    def _has_guests_to_recover(self, host: str, barred: bool) -> bool:
        """Whether an unresponsive host in maintenance still has guests to recover. A drain leaves stopped guests
        behind, so they count only once the host is barred."""
        guests = [each for each in self.nova.guests(host) if not failed_to_build(each)]
        return any(barred or each["OS-EXT-STS:vm_state"] == "active" for each in guests)

    def _recovery_state(self, masakari: Masakari, host: str) -> RecoveryState:
        """An unreachable Masakari counts as busy."""
        try:
            recovery = masakari.recovery_state(host)
        except ApiError as error:
            self.unknown[host] = f"cannot query Masakari: {error}"
            return "busy"
        self.unknown.pop(host, None)
        return recovery

    def carry_out_all(self, actions: Iterable[Action], hosts: dict[str, Compute]) -> str:
        """Returns the last error. A failure on one host does not hold up the others."""
        problem = ""
        for host in hosts.values():
            if host.unclear and (not host.admitted if host.answers else host.fenced):
                self.evacuations.destroy_leftovers(host.name)
        for action in actions:
            try:
                self.carry_out(action, hosts[action.host])
            except (ApiError, RuntimeError) as error:
                problem = f"{action.host}: {error}"
        return problem

    def carry_out(self, action: Action, host: Compute) -> None:
        if action.verb == "fence":
            self._in_background(action.host, self._fence)
        elif action.verb == "bar":
            self._in_background(action.host, self._bar)
        elif action.verb == "move":
            self._move(host)
        elif action.verb == "admit":
            self._admit(host)

    def _in_background(self, host: str, action: Callable[[str], None]) -> None:
        """Run the action in a thread, so that a slow BMC does not delay other hosts."""

        def run() -> None:
            try:
                action(host)
            except (ApiError, RuntimeError) as error:
                log(f"{host}: {error}")
                time.sleep(2)
            finally:
                self.busy.discard(host)

        self.busy.add(host)
        threading.Thread(target=run, daemon=True).start()

    def _fence(self, host: str) -> None:
        """Raises RuntimeError, ApiError."""
        began = time.monotonic()
        log(f"{host}: fencing")
        timeout = int(self.config["fence_timeout"])
        watch = self.hosts[host]
        watch.in_vain = True
        try:
            # Always power off, regardless of `stonith-action`: the host must stay down while it is evacuated.
            _run(["stonith_admin", "--fence", host, "--timeout", str(timeout)], timeout + 10)
        except RuntimeError as error:
            watch.fence_error = str(error)
            raise
        self._mark_off(host)
        log(f"{host}: powered off after {time.monotonic() - began:.1f} s")
        self._bar(host)

    def power_on_evacuated(self, computes: list[Compute]) -> None:
        now = time.monotonic()
        for host in to_power_on(computes, {name: now - at for name, at in self.powered_on_at.items()}):
            if self.config.get("power_on") and host not in {*self.busy, *self.unknown}:
                self.powered_on_at[host] = now
                self._in_background(host, self._power_on)

    def _power_on(self, host: str) -> None:
        timeout = int(self.config["fence_timeout"])
        _run(["stonith_admin", "--unfence", host, "--timeout", str(timeout)], timeout + 10)
        log(f"{host}: powered on after its evacuation")

    def _mark_off(self, host: str) -> None:
        watch = self.hosts[host]
        # The agent's last report is obsolete.
        watch.report, watch.missed, watch.fenced, watch.in_vain = None, int(self.config["fall"]), True, False
        self.evacuations.tries.pop(host, None)
        self.heartbeats.pop(host, None)

    def _bar(self, host: str) -> None:
        """Blocklist the host in Ceph, then force it down in Nova. Raises RuntimeError, ApiError."""
        for address in self.config["refused"].get(host, ()):
            _run([*self.config["ceph"], "osd", "blocklist", "range", "add", f"{address}/32", str(BLOCKLIST_S)], 20)
        service = self.nova.services().get(host)
        if service:
            self.nova.force_down(service["id"], True)
        blocklisted = "blocklisted in Ceph and " if self.config["refused"].get(host) else ""
        log(f"{host}: {blocklisted}forced down in Nova")

    def _move(self, host: Compute) -> None:
        ordinary = all(map(self.evacuations.policy.is_ordinary, self.evacuations.free.get(host.name, ())))
        if self.masakari and self.recoveries[host.name] == "due" and ordinary and not host.tried:
            self._notify_masakari(self.masakari, host)
        else:
            self.evacuations.evacuate(host.name)

    def _notify_masakari(self, masakari: Masakari, host: Compute) -> None:
        """Skipped while any guest is already being evacuated, because Masakari would evacuate it again."""
        recent = time.monotonic() - self.notified_at.get(host.name, -math.inf) < NOTIFY_EVERY_S
        if host.moving or host.unclear or recent:
            return
        self.notified_at[host.name] = time.monotonic()
        self.to_rearm.add(host.name)
        try:
            masakari.notify(host.name)
            log(f"{host.name}: notified Masakari to evacuate {len(host.waiting)} guests")
        except ApiError as error:
            log(f"{host.name}: cannot notify Masakari: {error}")

    def rearm(self) -> None:
        """Clear `on_maintenance` of recovered hosts, so that Masakari accepts their next failure. An error is only
        logged, and the call is retried later."""
        if not self.masakari or not self.to_rearm or time.monotonic() - self.rearmed_at < NOVA_CACHE_S:
            return
        self.rearmed_at = time.monotonic()
        healthy = {each.name for each in self.seen if each.answers and each.admitted and not each.barred}
        if not self.to_rearm & healthy:
            return
        self.masakari_error = ""
        try:
            hosts = self.masakari.hosts()
            self.to_rearm -= {
                each for each in self.to_rearm & healthy if each not in hosts or self.masakari.rearm(hosts[each])
            }
        except ApiError as error:
            self.masakari_error = str(error)

    def _admit(self, host: Compute) -> None:
        """Two phases: let nova-compute start, then clear `forced_down` after its first heartbeat."""
        name, watch = host.name, self.hosts[host.name]
        service = self.nova.services().get(name)
        if not host.admitted:
            self._unblocklist(name)
            watch.send("admit", [each["id"] for each in self.nova.guests(name)], self.config["secret"])
            (watch.report or {})["admitted"] = True
            if service:
                self.heartbeats[name] = service["updated_at"]
            log(f"{name}: admitted")
        elif service and service["updated_at"] != self.heartbeats.setdefault(name, service["updated_at"]):
            self._unblocklist(name)
            self.evacuations.restore_guests(name)
            self._force_up(service["id"])

    def _unblocklist(self, host: str) -> None:
        """Remove the host from Ceph's blocklist. Raises RuntimeError."""
        for address in self.config["refused"].get(host, ()):
            lift = [*self.config["ceph"], "osd", "blocklist", "range", "rm", f"{address}/32"]
            _run(lift, 20, ignore="isn't blocklisted")

    def _force_up(self, service: str) -> None:
        """Nova answers 400 until nova-compute has started and cleaned up after the evacuated guests."""
        try:
            self.nova.force_down(service, False)
        except ApiError as error:
            if error.status != 400:
                raise

    def _log_changes(self, actions: Iterable[Action], problem: str) -> None:
        """Log only what changed since the previous round."""
        now = {action.host: f"{action.verb}: {action.why}" for action in actions} | self.unknown
        if problem:
            now["nova"] = problem
        if self.masakari_error:
            now["masakari"] = self.masakari_error
        for host, text in now.items():
            if self.logged.get(host) != text:
                log(f"{host}: {text}")
        self.logged = now


def _settled(seen: Compute, watch: Watch, fall: int) -> bool:
    """Whether the cached state is still good. True for a healthy host, even with a few missed polls: waiting for Nova
    would slow down failure detection. Also true for a host that is still down and needs no action: its evacuations
    are better served by not loading Nova."""
    if watch.report and watch.missed < fall:
        return seen.answers and seen.admitted and not seen.barred and bool(watch.report["admitted"])
    moved = seen.fenced and seen.barred and not (seen.waiting or seen.unclear)
    return not seen.answers and (seen.maintained or moved)


def _run(argv: list[str], timeout: float, *, ignore: str = "") -> None:
    """Raises RuntimeError on failure, unless stderr contains `ignore`."""
    try:
        done = subprocess.run(argv, capture_output=True, text=True, timeout=timeout, check=False)
    except subprocess.TimeoutExpired:
        raise RuntimeError(f"{argv[0]} timed out after {timeout:g} s") from None
    if done.returncode and not (ignore and ignore in done.stderr):
        raise RuntimeError(f"{argv[0]}: {(done.stderr or done.stdout).strip()[-300:]}")


def main(program: type[Program], verb: str, *words: str) -> None:
    if verb != "run":
        sys.exit(check() if verb == "check" else confirm(*words))
    signal.signal(signal.SIGHUP, lambda _, __: os.execv(sys.executable, [sys.executable, *sys.argv]))  # noqa: S606
    with open(CONFIG, encoding="utf-8") as file:
        program(json.load(file)).forever()


if __name__ == "__main__":
    main(Program, *sys.argv[1:])
