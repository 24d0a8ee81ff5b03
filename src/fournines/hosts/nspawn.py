"""The driver of a lab host: commands through nsenter, power through the host's cgroup."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from fournines.hosts import PowerState
from fournines.hosts.lab.machine import Machine, Usage


@dataclass(frozen=True, slots=True)
class Nspawn:
    """A lab host. Implements `Host`, `Power`, `Mains`, `Links` and `Sharing`, and reports resource usage."""

    machine: Machine
    low_priority: bool = False
    """See `sparing`."""

    @property
    def name(self) -> str:
        return self.machine.name

    def argv(self, command: Sequence[str]) -> list[str]:
        """Enter every namespace of the host's init and join its cgroups, with a clean environment and only the three
        standard file descriptors. The command dies with its caller. Raises HostError if the host is off."""
        return self.machine.argv(command, self.low_priority)

    def sparing(self) -> Nspawn:
        """The same host, with commands run in a separate cgroup that has the lab's lowest CPU weight."""
        return replace(self, low_priority=True)

    def give_way_while(self, path: str, after: float) -> None:
        self.machine.give_way_while(path, after)

    def power(self) -> PowerState:
        return self.machine.power()

    def power_on(self) -> None:
        """Boot the host and return once it has reached `basic.target`. Raises HostError."""
        self.machine.power_on()

    def power_off(self) -> None:
        """Cut the power: take the links down, SIGKILL every process, then remove the addresses."""
        self.machine.power_off()

    def cut_mains(self) -> None:
        """Power off and stay off until the mains are restored, even if a fence agent tells the BMC to power on."""
        self.machine.cut_mains()

    def restore_mains(self) -> None:
        """Allow power-on again; the host does not start by itself. Idempotent."""
        self.machine.restore_mains()

    def cut_links(self, healed_after: float, networks: Collection[str] = ()) -> None:
        """Take the fabric's end of the interfaces down. A timer process of the lab restores them."""
        self.machine.cut_links(healed_after, networks)

    def restore_links(self) -> None:
        self.machine.restore_links()

    def usage(self) -> Usage:
        return self.machine.usage()
