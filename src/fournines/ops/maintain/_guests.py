"""Decides which guests to live-migrate next. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

_RUNNING, _PAUSED = 1, 3
"""Nova power states. In any other state the guest is not running."""


@dataclass(frozen=True, slots=True)
class Guest:
    """One guest, as Nova's admin API lists it."""

    id: str
    name: str
    status: str
    task: str | None
    """Nova's task state."""
    power: int
    pci: bool = False
    """Its flavor asks for a PCI device."""

    @property
    def moving(self) -> bool:
        return self.status == "MIGRATING" or self.task == "migrating"

    @property
    def movable(self) -> bool:
        """Whether it can be live-migrated. A paused guest migrates too, and stays paused."""
        return self.status in ("ACTIVE", "PAUSED") and self.task is None and not self.pci

    @property
    def text(self) -> str:
        return (
            f"{self.name} ({self.id}, {self.status}{f', {self.task}' if self.task else ''}{', PCI device' * self.pci})"
        )


@dataclass(frozen=True, slots=True)
class Guests:
    """The guests of a host, classified for a drain."""

    moving: tuple[Guest, ...]
    """Already migrating."""
    movable: tuple[Guest, ...]
    cold: tuple[Guest, ...]
    """Not running. Those that are stopped migrate afterwards."""
    stuck: tuple[Guest, ...]
    """Running or about to, and unable to migrate: building, rescued, resized, in error, or with a PCI device."""


def sort(guests: Iterable[Guest]) -> Guests:
    moving: list[Guest] = []
    movable: list[Guest] = []
    cold: list[Guest] = []
    stuck: list[Guest] = []
    for guest in sorted(guests, key=lambda each: (each.name, each.id)):
        if guest.moving:
            moving.append(guest)
        elif guest.movable:
            movable.append(guest)
        elif guest.task is None and guest.status != "BUILD" and guest.power not in (_RUNNING, _PAUSED):
            cold.append(guest)
        else:
            stuck.append(guest)
    return Guests(tuple(moving), tuple(movable), tuple(cold), tuple(stuck))


@dataclass(frozen=True, slots=True)
class Next:
    """The next step of a drain."""

    start: tuple[Guest, ...]
    failed: tuple[Guest, ...]
    """Still on the host after their migration was requested."""


def next_step(now: Guests, tried: Iterable[str], at_once: int) -> Next:
    """`tried` has the ids whose migration was requested. At most `at_once` migrations run at a time."""
    before = set(tried)
    failed = tuple(guest for guest in (*now.movable, *now.stuck, *now.cold) if guest.id in before)
    fresh = [guest for guest in now.movable if guest.id not in before]
    room = max(0, at_once - len(now.moving))
    # Start no more after a failure: the remaining guests would most likely fail too.
    return Next(() if failed else tuple(fresh[:room]), failed)
