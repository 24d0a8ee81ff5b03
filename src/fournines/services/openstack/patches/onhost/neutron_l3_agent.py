"""Neutron's L3 agent, which has routers announce themselves again a second after they became active, and every 5 s,
and which says nothing in their name where they are not active. Those that left a host are soon ready there again.

Its keepalived says so at once, and then after 60 s (Neutron 26.0: `garp_master_delay`, no option). Where a switch was
away for about as long as VRRP is patient, another host takes over for some milliseconds, and announces itself too:
whoever heard that last sends to the wrong host until its own table ages, or the 60 s are over. Floating IPs were dark
for 9 s instead of 3.5 in five of eighteen restarts of a switch, and for more than 30 s in two. The same delay counts
when a host that is active has heard of another one.

Often it has not: of two that were parted, and active both, the one that steps back does so at the first word of the
other, and may have been the last that switches heard.

Where a router was active once, its namespace goes on forwarding IPv6. An agent that starts ends that, and the kernel
leaves a multicast group for it, by a packet with the router's own address, from which switches learn where to send.
Floating IPs were dark for 2 s in a drill when the agent of a host that stood by was started again.

A router leaves a host by the end of its keepalived there, as after a restart of the switch. Neutron looked for such
each minute: when the other host's switch died within it, floating IPs were dark for more than 18 s. Now it looks each
5 s (`check_child_processes_interval`), and starts one when the host where its router is active answers through the
tunnels: one that hears nobody becomes active itself.
"""

import math
import re
import sys
import time
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

AGAIN_S, EVERY_S = 1, 5
ALONE_S = 30
"""After which a keepalived is started though nobody answers: perhaps its router is active nowhere."""
SILENCE_S = 4
"""For which one that nobody answered for speaks for all."""
_CONFIGURATIONS = Path("/var/lib/neutron/ha_confs")


def announced(usual: "Callable[..., None]") -> "Callable[..., None]":
    """How a router's part of keepalived's configuration is made, with that delay."""

    def make(self: Any, *arguments: Any, **options: Any) -> None:
        usual(self, *arguments, **options)
        self.garp_primary_delay = AGAIN_S

    return make


def refreshed(usual: "Callable[[Any], list[str]]") -> "Callable[[Any], list[str]]":
    """How that part is written, with announcements for as long as the router is active."""

    def lines(self: Any) -> "list[str]":
        *most, end = usual(self)
        return [*most, f"    garp_master_refresh {EVERY_S}", end]

    return lines


def undisturbed(usual: "Callable[[Any, bool], None]") -> "Callable[..., None]":
    """How a router's namespace is made; one that is there goes on forwarding IPv6, if it does."""

    def create(self: Any, ipv6_forwarding: bool = True) -> None:
        uses = self.use_ipv6
        self.use_ipv6 = uses and (ipv6_forwarding or not self.exists())
        try:
            usual(self, ipv6_forwarding)
        finally:
            self.use_ipv6 = uses

    return create


def joining(
    usual: "Callable[[Any, Any], None]",
    answers: "Callable[[str], bool]",
    clock: "Callable[[], float]" = time.monotonic,
) -> "Callable[[Any, Any], None]":
    """How a process that has ended is started again: a router's keepalived not before `answers` (its id)."""
    ended: dict[str, tuple[float, float]] = {}
    silent_until = -math.inf

    def respawn(self: Any, process: Any) -> None:
        nonlocal silent_until
        if process.service == "keepalived":
            now = clock()
            since, seen = ended.pop(process.uuid, (now, now))
            if now - seen >= ALONE_S:
                # Started since, by somebody else.
                since = now
            if now - since < ALONE_S:
                # They are looked at one by one: where the tunnels are away nobody answers for any of hundreds.
                if now >= silent_until and not answers(process.uuid):
                    silent_until = clock() + SILENCE_S
                if now < silent_until:
                    ended[process.uuid] = since, now
                    return
        usual(self, process)

    return respawn


def virtual_address(configuration: str) -> "tuple[str, str] | None":
    """In a router's configuration for keepalived: the address that the active host has among the others, and the
    interface to them."""
    found = re.search(r"virtual_ipaddress \{\s+([\d.]+)/\d+ dev (\S+)", configuration)
    return (found[1], found[2]) if found else None


def is_active_elsewhere(router: str) -> bool:
    """Whether another host answers for it through the tunnels; takes two seconds where none does."""
    found = virtual_address((_CONFIGURATIONS / router / "keepalived.conf").read_text())
    if found is None:
        return True
    address, interface = found
    inside: Any = import_module("neutron.agent.linux.ip_lib").IPWrapper(namespace=f"qrouter-{router}").netns
    ask = ["arping", "-f", "-c", "2", "-w", "2", "-I", interface, address]
    return "Received 1 " in inside.execute(ask, extra_ok_codes=[1, 2], log_fail_as_error=False, privsep_exec=True)


def main() -> "int | None":
    # First, for it has eventlet take over what others import.
    agent = import_module("neutron.cmd.eventlet.agents.l3")
    instance: Any = import_module("neutron.agent.linux.keepalived").KeepalivedInstance
    instance.__init__ = announced(instance.__init__)
    instance.build_config = refreshed(instance.build_config)
    namespace: Any = import_module("neutron.agent.l3.namespaces").Namespace
    namespace.create = undisturbed(namespace.create)
    monitor: Any = import_module("neutron.agent.linux.external_process").ProcessMonitor
    monitor._respawn_action = joining(monitor._respawn_action, is_active_elsewhere)
    return agent.main()


if __name__ == "__main__":
    sys.exit(main())
