"""Brings guests back whose compute host is gone, and those that crashed. Pacemaker runs one copy in the cluster.

    instance_ha_{rule,apis,hosts,guests,moves,state}.py + instance_ha.py run|check|confirm HOST OUTAGE

    run      by instance-ha.service
    check    exit 0: on this host it either runs and looks, or is not to run; prints what it last saw
    confirm  tells the running copy that the operator found HOST powered off during that outage (`nines lost`)

It asks every compute host once a second; `decide` says what is to be done. Where the cloud has Masakari, `move` means
that its engine is told to; what that leaves behind in the end is moved from here.

All that must outlive this program is kept by others: by Nova's `forced_down` its next copy knows whom it must not let
in without more ado. Killed in the middle, that copy fences again, which costs a host that is off nothing, and goes on.
An operator's confirmation ends with this copy: the next cannot know whether the host was back in between.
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

from fournines.services.instance_ha.onhost.instance_ha_apis import AskError, Masakari, Nova, Turn
from fournines.services.instance_ha.onhost.instance_ha_hosts import Watch
from fournines.services.instance_ha.onhost.instance_ha_moves import MOVABLE, Moves, say
from fournines.services.instance_ha.onhost.instance_ha_rule import MAINTAINED, Action, Compute, counted, decide
from fournines.services.instance_ha.onhost.instance_ha_state import STATE, check, confirm, take_confirmation, write_json

CONFIG = "/etc/fournines/instance-ha.json"
BARRED_S = 30 * 86400
"""For which Ceph refuses a host that nobody admits."""
CALM_S = 5.0
"""Nova is not asked more often than this while every host is well, or away with nothing left to be done for it."""
DOUBT = 2
"""Answers on end that did not come, after which a host may be about to fall silent."""
RETRY_S, SELDOM_S = 20.0, 1280.0
"""Between the first two starts of a guest that crashes, then twice as long each time; and at most."""
RAN_S = 60.0
"""One that has run for longer than this and twice its last wait begins anew."""


@dataclass
class Program:
    """Everything with effects."""

    config: dict[str, Any]
    nova: Nova = field(init=False)
    hosts: dict[str, Watch] = field(init=False)
    busy: set[str] = field(default_factory=set[str])
    """Hosts that something is done to in a thread."""
    moves: Moves = field(init=False)
    tried: dict[str, float] = field(default_factory=dict[str, float])
    """Host -> when Masakari was last told of it."""
    starts: dict[str, tuple[int, float]] = field(default_factory=dict[str, tuple[int, float]])
    """Guest that crashed -> how often it was started for that, and when this was looked at last."""
    beats: dict[str, str] = field(default_factory=dict[str, str])
    """Host that was admitted, but is not yet well -> when Nova had last heard of its nova-compute before."""
    told: dict[str, str] = field(default_factory=dict[str, str])
    masakari: Masakari | None = None
    turns: dict[str, Turn] = field(default_factory=dict[str, Turn])
    """Barred host with guests -> where Masakari is with it."""
    unknown: dict[str, str] = field(default_factory=dict[str, str])
    """Such a host of which that is not known -> why."""
    spent: set[str] = field(default_factory=set[str])
    """Hosts that Masakari may still have for lost."""
    rearmed: float = -CALM_S
    trouble: str = ""
    """With doing so."""
    seen: list[Compute] = field(default_factory=list[Compute])
    asked: float = -CALM_S
    parted: float = -math.inf
    """When most hosts were silent last."""

    def __post_init__(self) -> None:
        self.nova = Nova(self.config, self.config["nova"])
        if url := self.config["masakari"]:
            self.masakari = Masakari(self.config, url)
            self.spent = set(self.config["hosts"])
        self.hosts = {name: Watch(address) for name, address in self.config["hosts"].items()}
        self.moves = Moves(self.nova, self.hosts, self.config["secret"])

    def forever(self) -> None:
        interval = float(self.config["interval"])
        with ThreadPoolExecutor(min(64, len(self.hosts))) as pool:
            while True:
                began = time.monotonic()
                list(pool.map(Watch.look, self.hosts.values(), repeat(float(self.config["timeout"]))))
                self.take_confirmations()
                returns = self.returns()
                problem = ""
                actions: list[Action] = []
                computes: list[Compute] = []
                try:
                    computes = self.look()
                    actions = decide(computes, int(self.config["most"]), returns=returns)
                    problem = self.carry_out_all(actions, {each.name: each for each in computes})
                    self._start_crashed()
                except (AskError, RuntimeError) as error:
                    problem = str(error)
                self.rearm()
                self._tell(actions, problem)
                waits = {action.host: action.why for action in actions if action.verb == "wait"} | self.unknown
                told = {"hosts": [asdict(each) for each in computes], "problem": problem, "waits": waits}
                write_json(STATE, {**told, **self.outages()})
                time.sleep(max(0.0, began + interval - time.monotonic()))

    def outages(self) -> dict[str, dict[str, str]]:
        """For the state file: of each silent host the id of its outage, and why it is not fenced."""
        silent = {name: watch for name, watch in self.hosts.items() if watch.missed >= int(self.config["fall"])}
        failed = {name: watch.fence_error for name, watch in silent.items() if watch.fence_error and not watch.fenced}
        return {"outages": {name: watch.outage for name, watch in silent.items()}, "fence_errors": failed}

    def take_confirmations(self) -> None:
        """Each is used once, and only for the outage that it names."""
        for name, watch in self.hosts.items():
            outage = take_confirmation(name) if watch.missed >= int(self.config["fall"]) else ""
            if outage and outage == watch.outage and not watch.fenced:
                say(f"{name}: the operator confirmed that its power is off")
                watch.confirmed = True
                self._is_off(name)

    def returns(self) -> bool:
        """Whether most hosts were silent a moment ago; also while Nova, which the same network may have cut off, does
        not say who is to be there. The last ones are given as long as one that falls silent."""
        now = time.monotonic()
        there = [self.hosts[each.name] for each in counted(self.seen)] if self.seen else [*self.hosts.values()]
        if 2 * sum(watch.missed >= DOUBT for watch in there) > len(there):
            self.parted = now
        patience = int(self.config["fall"]) * max(float(self.config["interval"]), float(self.config["timeout"]))
        return now - self.parted < patience

    def look(self) -> list[Compute]:
        """Raises AskError. A host that was neither heard nor missed often enough does not count yet; nor does a silent
        one of which Nova never knew, for it has no guests."""
        fall = int(self.config["fall"])
        calm = len(self.seen) == len(self.hosts) and all(
            _settled(each, self.hosts[each.name], fall) for each in self.seen
        )
        if calm and time.monotonic() - self.asked < CALM_S:
            return self.seen
        self.asked = time.monotonic()
        services = self.nova.services()
        self.moves.look()
        self.seen = [
            self.compute(name, watch, services.get(name))
            for name, watch in self.hosts.items()
            if (watch.missed >= fall or watch.said is not None) and (watch.missed < fall or name in services)
        ]
        return self.seen

    def compute(self, name: str, watch: Watch, service: dict[str, Any] | None) -> Compute:
        barred = bool(service and service["forced_down"])
        if name in self.busy:
            return Compute(name, answers=False, fencing=True, barred=barred)
        self.unknown.pop(name, None)
        answers = watch.missed < int(self.config["fall"])
        doubtful = answers and watch.missed >= DOUBT
        said = (watch.said or {}) if answers else {}
        reason = (service or {}).get("disabled_reason") or ""
        marked = bool(service and service["status"] == "disabled" and reason.startswith(MAINTAINED))
        maintained = marked and (answers or not self._missed(name, barred))
        admitted = bool(said.get("admitted"))
        if answers and admitted and not barred:
            self.beats.pop(name, None)
            return Compute(name, answers, doubtful, maintained=maintained)
        stands, why = self.moves.stands(name) if barred else ({}, "")
        if self.masakari and any(stands.values()):
            self.turns[name] = self._turn(self.masakari, name)
            if self.turns[name] == "busy":
                # All of them are in its hands, those too whose turn has not come.
                stands, why = {"moving": [each for found in stands.values() for each in found]}, ""
        if why:
            self.unknown.setdefault(name, why)
        free, tried = stands.get("free", ()), self.moves.tries.get(name, {})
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
            moving=tuple(stands.get("moving", ())),
            unclear=(*stands.get("unclear", ()), *stands.get("left", ())),
            # Once admitted it may start one that was on its way here when it was lost.
            strays=() if name in self.beats else self._strays(name, said.get("running", ())),
        )

    def _strays(self, host: str, running: Iterable[str]) -> tuple[str, ...]:
        """A guest that was deleted is nowhere else: Nova does that without its host while it holds that for down."""
        own = {each["id"] for each in self.nova.guests(host)} if running else set[str]()
        return tuple(each for each in running if each not in own and self.nova.host_of(each) not in (None, host))

    def _missed(self, host: str, barred: bool) -> bool:
        """Whether a host in maintenance that is silent has guests that somebody misses. Those that did not run stay
        when it is drained, and are moved only where it was lost."""
        states = MOVABLE if barred else ("active",)
        return any(each["OS-EXT-STS:vm_state"] in states for each in self.nova.guests(host))

    def _turn(self, masakari: Masakari, host: str) -> Turn:
        """Where it cannot be asked, it may be at work."""
        try:
            turn = masakari.turn(host)
        except AskError as error:
            self.unknown[host] = f"Masakari cannot be asked: {error}"
            return "busy"
        self.unknown.pop(host, None)
        return turn

    def carry_out_all(self, actions: Iterable[Action], hosts: dict[str, Compute]) -> str:
        """What went wrong last: trouble with one host is not another's."""
        problem = ""
        for host in hosts.values():
            if host.unclear and (not host.admitted if host.answers else host.fenced):
                self.moves.end_left(host.name)
        for action in actions:
            try:
                self.carry_out(action, hosts[action.host])
            except (AskError, RuntimeError) as error:
                problem = f"{action.host}: {error}"
        return problem

    def carry_out(self, action: Action, host: Compute) -> None:
        if action.verb == "fence":
            self._aside(action.host, self._fence)
        elif action.verb == "bar":
            self._aside(action.host, self._bar)
        elif action.verb == "move":
            self._move(host)
        elif action.verb == "admit":
            self._admit(host)

    def _aside(self, host: str, what: Callable[[str], None]) -> None:
        """In a thread: a BMC takes its time, and other hosts do not wait for it."""

        def run() -> None:
            try:
                what(host)
            except (AskError, RuntimeError) as error:
                say(f"{host}: {error}")
                time.sleep(2)
            finally:
                self.busy.discard(host)

        self.busy.add(host)
        threading.Thread(target=run, daemon=True).start()

    def _fence(self, host: str) -> None:
        """Raises RuntimeError, AskError."""
        began = time.monotonic()
        say(f"{host}: fencing it")
        timeout = int(self.config["fence_timeout"])
        watch = self.hosts[host]
        watch.in_vain = True
        try:
            # Always off, whatever `stonith-action` says: a host that failed is not given guests again unattended.
            _run(["stonith_admin", "--fence", host, "--timeout", str(timeout)], timeout + 10)
        except RuntimeError as error:
            watch.fence_error = str(error)
            raise
        self._is_off(host)
        say(f"{host}: its power is off, after {time.monotonic() - began:.1f} s")
        self._bar(host)

    def _is_off(self, host: str) -> None:
        watch = self.hosts[host]
        # What it said when it was alive does not count any more.
        watch.said, watch.missed, watch.fenced, watch.in_vain = None, int(self.config["fall"]), True, False
        self.moves.tries.pop(host, None)
        self.beats.pop(host, None)

    def _bar(self, host: str) -> None:
        """Raises RuntimeError, AskError."""
        for address in self.config["refused"].get(host, ()):
            _run([*self.config["ceph"], "osd", "blocklist", "range", "add", f"{address}/32", str(BARRED_S)], 20)
        service = self.nova.services().get(host)
        if service:
            self.nova.force_down(service["id"], True)
        say(f"{host}: Ceph and Nova refuse it")

    def _move(self, host: Compute) -> None:
        if self.masakari and self.turns[host.name] == "due":
            self._hand_over(self.masakari, host)
        else:
            self.moves.evacuate(host.name)

    def _hand_over(self, masakari: Masakari, host: Compute) -> None:
        """Unless one of its guests is being moved already, by somebody else: Masakari would move it once more."""
        if host.moving or host.unclear or time.monotonic() - self.tried.get(host.name, -RETRY_S) < RETRY_S:
            return
        self.tried[host.name] = time.monotonic()
        self.spent.add(host.name)
        try:
            masakari.tell(host.name)
            say(f"{host.name}: Masakari was told to move {len(host.waiting)} guests")
        except AskError as error:
            say(f"{host.name}: Masakari could not be told: {error}")

    def rearm(self) -> None:
        """Hosts that are well again are to be taken up by Masakari when they are lost once more. In its own time: that
        it cannot be done just now is no trouble."""
        if not self.masakari or not self.spent or time.monotonic() - self.rearmed < CALM_S:
            return
        self.rearmed = time.monotonic()
        well = {each.name for each in self.seen if each.answers and each.admitted and not each.barred}
        if not self.spent & well:
            return
        self.trouble = ""
        try:
            hosts = self.masakari.hosts()
            self.spent -= {each for each in self.spent & well if each not in hosts or self.masakari.rearm(hosts[each])}
        except AskError as error:
            self.trouble = str(error)

    def _admit(self, host: Compute) -> None:
        """In two steps: its nova-compute starts after the first, and before the second has told Nova of itself."""
        name, watch = host.name, self.hosts[host.name]
        service = self.nova.services().get(name)
        if not host.admitted:
            self._lift(name)
            watch.tell("admit", [each["id"] for each in self.nova.guests(name)], self.config["secret"])
            (watch.said or {})["admitted"] = True
            if service:
                self.beats[name] = service["updated_at"]
            say(f"{name}: admitted")
        elif service and service["updated_at"] != self.beats.setdefault(name, service["updated_at"]):
            self._lift(name)
            self.moves.give_back(name)
            self._force_up(service["id"])

    def _lift(self, host: str) -> None:
        """Have Ceph refuse it no more. Raises RuntimeError."""
        for address in self.config["refused"].get(host, ()):
            lift = [*self.config["ceph"], "osd", "blocklist", "range", "rm", f"{address}/32"]
            _run(lift, 20, but="isn't blocklisted")

    def _force_up(self, service: str) -> None:
        """Nova refuses until its daemon there has started, and has removed what it had of the guests that left."""
        try:
            self.nova.force_down(service, False)
        except AskError as error:
            if error.status != 400:
                raise

    def _start_crashed(self) -> None:
        """Ever more rarely: where memory is full, each start has the kernel kill another guest."""
        now = time.monotonic()
        for name, watch in self.hosts.items():
            said = watch.said or {}
            if watch.missed or not said.get("admitted"):
                continue
            for guest in said["crashed"]:
                times, last = self.starts.get(guest, (0, -math.inf))
                wait = min(RETRY_S * 2 ** min(max(0, times - 1), 9), SELDOM_S)
                if now - last >= wait:
                    times = 0 if now - last > 2 * wait + RAN_S else times
                    self.starts[guest] = times + self._start(name, guest), now

    def _start(self, host: str, guest: str) -> bool:
        """Where Nova still has it there, and nobody does anything else with it. Whether it was."""
        try:
            server = self.nova.ask("GET", f"/servers/{guest}")["server"]
            if server["OS-EXT-SRV-ATTR:host"] != host or server["OS-EXT-STS:task_state"]:
                return False
            if server["OS-EXT-STS:vm_state"] == "active":
                self.nova.act(guest, {"reboot": {"type": "HARD"}})
            else:
                self.nova.act(guest, {"os-start": None})
            say(f"{host}: guest {guest} crashed, and is started again")
            return True
        except AskError as error:
            if error.status != 404:
                say(f"{host}: guest {guest} crashed, and could not be started again: {error}")
        return False

    def _tell(self, actions: Iterable[Action], problem: str) -> None:
        """What has changed since it was told last."""
        now = {action.host: f"{action.verb}: {action.why}" for action in actions} | self.unknown
        if problem:
            now["nova"] = problem
        if self.trouble:
            now["masakari"] = self.trouble
        for host, text in now.items():
            if self.told.get(host) != text:
                say(f"{host}: {text}")
        self.told = now


def _settled(seen: Compute, watch: Watch, fall: int) -> bool:
    """It is as well as it was, for as much as is known of one that is late: whoever waits for Nova counts slowly. Or it
    is as far away, and only time can help its guests: those that are being moved need the Nova that would be asked."""
    if watch.said and watch.missed < fall:
        return seen.answers and seen.admitted and not seen.barred and bool(watch.said["admitted"])
    moved = seen.fenced and seen.barred and not (seen.waiting or seen.unclear)
    return not seen.answers and (seen.maintained or moved)


def _run(argv: list[str], timeout: float, *, but: str = "") -> None:
    """Raises RuntimeError where it fails, unless it says `but`."""
    try:
        done = subprocess.run(argv, capture_output=True, text=True, timeout=timeout, check=False)
    except subprocess.TimeoutExpired:
        raise RuntimeError(f"{argv[0]} did not end within {timeout:g} s") from None
    if done.returncode and not (but and but in done.stderr):
        raise RuntimeError(f"{argv[0]}: {(done.stderr or done.stdout).strip()[-300:]}")


def _anew(signum: int, frame: object) -> None:
    os.execv(sys.executable, [sys.executable, *sys.argv])  # noqa: S606 - itself


if __name__ == "__main__":
    if sys.argv[1] == "check":
        sys.exit(check())
    if sys.argv[1] == "confirm":
        confirm(sys.argv[2], sys.argv[3])
        sys.exit(0)
    # It reads its files again by beginning anew. It may not end for that: Pacemaker would call it a failure.
    signal.signal(signal.SIGHUP, _anew)
    with open(CONFIG, encoding="utf-8") as given:
        Program(json.load(given)).forever()
