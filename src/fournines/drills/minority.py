"""Split-brain check: members that are cut off from their service's majority must accept no write.

While the fault lasts, a write (`SplitBrainCheck`) is attempted repeatedly on each such member, through the
operator's access path, which no fault cuts. A member that has been fenced passes.
"""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from types import TracebackType
from typing import Literal

from fournines.drills.audits import Verdict
from fournines.drills.faults import Cut, Fault
from fournines.errors import HostError
from fournines.hosts import Fleet, Host, Power, run
from fournines.model.cloud import Cloud
from fournines.polling import attempts
from fournines.services import SplitBrainCheck, services_in
from fournines.services.protocols import QuorumBased, Replicated

NAME = "minority-accepts-nothing"
_EVERY_S = 3.0
_OFF_WITHIN_S = 10.0
"""A host that is being powered off drops the command before it reports Off: by over 2 s in a lab."""
_TIMEOUT_S = 20.0
"""A trial runs for at most 5 s, but a busy host may start it late."""

Member = tuple[str, str]
"""(service, host)"""
Result = Literal["accepted", "refused", "off", "unknown"]
"""`refused` includes a timeout. `off`: the host is powered off."""


@dataclass(frozen=True, slots=True)
class Tried:
    """The result of one trial."""

    service: str
    host: str
    result: Result
    detail: str
    after_s: float
    """Seconds from the fault to the start of the trial."""

    @property
    def member(self) -> Member:
        return self.service, self.host


def cut_by(fault: Fault, names: Sequence[str]) -> tuple[Cut, Sequence[str]]:
    """The kind of partition that the fault causes, and the hosts that it separates.

    In a pair, a silenced host counts as separated too. If either fault of such a pair is a `together` cut, the combined
    partition is unknown (None).
    """
    acting = [(part, own) for part, own in fault.parts(names) if part.cuts or part.silences]
    kinds: set[Cut] = {part.cuts for part, _ in acting}
    cut: Cut = next(iter(kinds), None)
    if len(acting) > 1:
        cut = "apart" if "apart" in kinds and "together" not in kinds else None
    return cut, [name for _, own in acting for name in own]


def in_minority(cut: Cut, targets: Sequence[str], members: Sequence[str]) -> tuple[str, ...]:
    """The members of a service that cannot reach a majority of them."""
    if cut is None:
        return ()
    rest = {name for name in members if name not in targets}
    islands = [{*targets}, rest] if cut == "together" else [*({name} for name in targets), rest]
    small = [island for island in islands if 2 * len(island & {*members}) <= len(members)]
    return tuple(name for name in members if any(name in island for island in small))


def trials(cut: Cut, targets: Sequence[str], cloud: Cloud) -> Mapping[Member, SplitBrainCheck]:
    """The trial for each member that this partition leaves in a minority."""
    found: dict[Member, SplitBrainCheck] = {}
    for name, placement in cloud.services.items():
        service = services_in(cloud).get(name)
        if service is None or placement.strategy.alive != "majority":
            continue
        members, voters = (
            [each.name for each in placement.hosts],
            cloud.services.get(Replicated.of(service).voters or name, placement),
        )
        if voters.name == "corosync" and len(members) == 2 and not voters.tie_breaker:
            # Both halves have quorum, and fencing decides.
            continue
        arbitrator = [voters.tie_breaker.name] if voters.tie_breaker else []
        for host in in_minority(cut, targets, [*members, *arbitrator]):
            if host in members and (trial := QuorumBased.of(service).split_brain_check(cloud, cloud.host(host))):
                found[name, host] = trial
    return found


def judge(tried: Iterable[Tried], wanted: Collection[Member] = ()) -> Verdict | None:
    """The verdict on the trials. `wanted`: the members that should have been tried. None: there was no minority."""
    found = list(tried)
    if not found and not wanted:
        return None
    if wrong := [each for each in found if each.result == "accepted"]:
        examples = [
            f"{each.service} on {each.host} {each.after_s:.0f} s after the fault ({each.detail})" for each in wrong
        ]
        return Verdict(NAME, "fail", f"{len(wrong)} writes accepted without quorum: {'; '.join(examples[:3])}")
    known = {each.member for each in found if each.result in ("refused", "off")}
    off = {each.host for each in found if each.result == "off"}
    unchecked = {each: "healed before the first trial" for each in wanted if each not in known and each[1] not in off}
    unchecked |= {each.member: each.detail for each in found if each.member not in known}
    if unchecked:
        examples = "; ".join(f"{service} on {host}: {why}" for (service, host), why in sorted(unchecked.items()))
        return Verdict(NAME, "unknown", f"could not check {examples}")
    return Verdict(NAME, "ok", "; ".join(_summary(host, found) for host in sorted({each.host for each in found})))


def _summary(host: str, found: Iterable[Tried]) -> str:
    here = [each for each in found if each.host == host]
    refused = [each.service for each in here if each.result == "refused"]
    off = [each.after_s for each in here if each.result == "off"]
    words = [f"{len(refused)} trials, none accepted ({', '.join(sorted({*refused}))})"] if refused else []
    words += [f"powered off {min(off):.0f} s after the fault"] if off else []
    return f"{host}: {', '.join(words)}"


class Watch:
    """A context manager that repeats each trial in its own thread.

    A normal exit waits for trials in flight, because a response after the heal would prove nothing. An exception
    exits at once, so that the heal is not delayed.
    """

    def __init__(self, wanted: Mapping[Member, SplitBrainCheck], fleet: Fleet) -> None:
        self._fleet = fleet
        self._wanted = wanted
        self._began = time.monotonic()
        self._end = threading.Event()
        self._tried: list[Tried] = []
        self._unreachable: set[str] = set()
        """Hosts that have failed to respond. They get no more trials: a fenced host may reboot without the fault."""
        self._threads = [
            threading.Thread(target=self._follow, args=(service, host, trial), daemon=True)
            for (service, host), trial in wanted.items()
        ]

    def __enter__(self) -> Watch:
        self._began = time.monotonic()
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._end.set()
        if kind is None:
            for thread in self._threads:
                thread.join()

    def pending(self) -> list[Member]:
        """Members on responsive hosts that have had no trial yet. The heal must wait for them."""
        passed, tried = time.monotonic() - self._began, {each.member for each in [*self._tried]}
        return [
            member
            for member, trial in self._wanted.items()
            if member not in tried and member[1] not in self._unreachable and passed < trial.after_s + _TIMEOUT_S
        ]

    def verdicts(self) -> list[Verdict]:
        """One verdict, or none if there was no minority."""
        verdict = judge(self._tried, self._wanted)
        return [verdict] if verdict else []

    def _follow(self, service: str, name: str, trial: SplitBrainCheck) -> None:
        pause = trial.after_s
        while not self._end.wait(pause) and name not in self._unreachable:
            pause = _EVERY_S
            after = time.monotonic() - self._began
            try:
                result, detail = attempt(self._fleet[name], trial)
            except HostError as error:
                self._unreachable.add(name)
                result, detail = (
                    ("off", "powered off") if _goes_off(self._fleet[name]) else ("unknown", _last_line(error))
                )
            self._tried.append(Tried(service, name, result, detail, after))


def attempt(host: Host, trial: SplitBrainCheck) -> tuple[Result, str]:
    """Run one trial, and return its result and detail. Raises HostError when the host does not respond."""
    command = trial.command
    output = run(host, command.argv, stdin=command.stdin, timeout=_TIMEOUT_S)
    try:
        answer = json.loads(output)
        accepted, detail = answer["accepted"], str(answer["seen"])
    except (ValueError, KeyError, TypeError):
        return "unknown", f"invalid output: {output.strip()[-100:]}"
    return ("unknown" if accepted is None else "accepted" if accepted else "refused"), detail


def _last_line(error: HostError) -> str:
    return error.message.splitlines()[-1][:200]


def _goes_off(host: Host) -> bool:
    """Whether the host is off, or goes off within `_OFF_WITHIN_S`."""
    if isinstance(host, Power):
        for _ in attempts(_OFF_WITHIN_S, 0.2):
            with suppress(HostError):
                if host.power() == "off":
                    return True
    return False
