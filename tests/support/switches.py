"""Fake hosts that record changes to their power and links."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from fournines.hosts import PowerState


class Bare:
    name = "c1"

    def argv(self, command: Sequence[str]) -> list[str]:
        return list(command)


class Switched(Bare):
    """A host with power and link control."""

    def __init__(self) -> None:
        self.state: PowerState = "on"
        self.switched: list[PowerState] = []
        self.cut_for = 0.0
        self.cut_from: tuple[str, ...] = ()

    def power(self) -> PowerState:
        return self.state

    def power_on(self) -> None:
        self.state = "on"
        self.switched.append("on")

    def power_off(self) -> None:
        self.state = "off"
        self.switched.append("off")

    def cut_links(self, healed_after: float, networks: Collection[str] = ()) -> None:
        self.cut_for, self.cut_from = healed_after, tuple(networks)

    def restore_links(self) -> None:
        self.cut_for = 0.0
