"""Runs the members, each in a thread.

Before the fault, each advances to a seeded step of its life cycle and pauses, which keeps the drill's baseline clean.
"""

from __future__ import annotations

import random
import threading
from collections.abc import Iterator, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from itertools import islice

from fournines.clients.tempest.api import Api
from fournines.clients.workload.cycles import Cycle
from fournines.clients.workload.history import History
from fournines.clients.workload.member import Member, OperationError

_MEMBERS_PER_CYCLE = 2
_MAX_HEAD_START = 4


class Members:
    def __init__(self, api: Api, history: History, seed: int) -> None:
        self._api, self._history, self._seed = api, history, seed
        self._stop, self._give_up = threading.Event(), threading.Event()
        self._pool = ThreadPoolExecutor(64)
        self._paused: list[tuple[Member, Cycle, Iterator[object]]] = []
        self._futures: list[Future[object]] = []
        self.all: list[Member] = []

    def add(self, name: str) -> Member:
        chance = random.Random(f"{self._seed} {name}")  # noqa: S311 - not a secret
        self.all.append(Member(name, self._api, self._history, chance, self._give_up))
        return self.all[-1]

    def advance(self, cycles: Mapping[str, Cycle]) -> None:
        for name, cycle in cycles.items():
            for member in (self.add(f"{name}-{number + 1}") for number in range(_MEMBERS_PER_CYCLE)):
                member.warming_up, steps = True, cycle(member)
                self._paused.append((member, cycle, steps))
                head = islice(steps, member.random.randint(0, _MAX_HEAD_START))
                self._futures.append(self._pool.submit(list[object], head))

    def resume(self) -> None:
        self._futures = [self._pool.submit(self._work, *each) for each in self._paused]

    def busy(self) -> bool:
        """Raises a member's exception: an OperationError during `advance`, or a bug."""
        done = [each.result() for each in self._futures if each.done()]
        return len(done) < len(self._futures)

    def stop(self) -> None:
        """Start no further operation."""
        self._stop.set()

    def give_up(self, *, wait: bool = False) -> None:
        """Record the running operations as stuck."""
        self._stop.set()
        self._give_up.set()
        self._pool.shutdown(wait)

    def _work(self, member: Member, cycle: Cycle, steps: Iterator[object]) -> object:
        member.warming_up = False
        while not self._stop.is_set():
            with suppress(OperationError):
                for _ in steps:
                    if self._stop.wait(member.random.uniform(0, 5)):
                        return
            steps = cycle(member)
            self._stop.wait(member.random.uniform(1, 5))
