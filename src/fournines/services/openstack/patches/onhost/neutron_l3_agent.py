"""Neutron's L3 agent, with four patches that shorten floating IP outages around a VRRP failover.

1. Gratuitous ARP is repeated after 1 s instead of 60 s (`garp_master_delay`, not an option in Neutron 26.0). When a
   switch is down for about the VRRP timeout, another host becomes active for milliseconds and sends its own. Neighbours
   that saw that one last use the wrong host until the repeat. Unpatched, the outage was 9 s instead of 3.5 s in 5 of 18
   switch restarts, and over 30 s in 2. The same delay applies when an active host sees another's advertisement.
2. An active router also sends gratuitous ARP every 5 s. After a split-brain, the loser steps down at the first
   advertisement, possibly without the winner noticing, and may be the last that the switches learned.
3. A starting agent leaves IPv6 forwarding on in an existing namespace. Turning it off makes the kernel leave a
   multicast group, with a packet from the router's MAC address that misleads the switches. Unpatched, restarting the
   agent on a standby host caused 2 s of outage.
4. A stopped keepalived restarts only once the active host responds through the tunnels, since it would otherwise become
   active itself. We stop keepalived to fail a router over, and the agent checks for that every 5 s
   (`check_child_processes_interval`). With the default of 60 s, a second failure in that time caused over 18 s of
   outage.
"""

import math
import re
import sys
import time
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

GARP_DELAY_S, GARP_REFRESH_S = 1, 5
PEER_TIMEOUT_S = 30
"""After this long keepalived restarts without a response: the router may be active nowhere."""
PROBE_BACKOFF_S = 4
"""For this long, one failed probe counts for all routers."""
_CONFIGURATIONS = Path("/var/lib/neutron/ha_confs")


def with_garp_delay(original: "Callable[..., None]") -> "Callable[..., None]":
    """Wraps `KeepalivedInstance.__init__` to shorten the gratuitous ARP delay."""

    def init(self: Any, *arguments: Any, **options: Any) -> None:
        original(self, *arguments, **options)
        self.garp_primary_delay = GARP_DELAY_S

    return init


def with_garp_refresh(original: "Callable[[Any], list[str]]") -> "Callable[[Any], list[str]]":
    """Wraps `KeepalivedInstance.build_config` to add periodic gratuitous ARP."""

    def lines(self: Any) -> "list[str]":
        *body, end = original(self)
        return [*body, f"    garp_master_refresh {GARP_REFRESH_S}", end]

    return lines


def keep_ipv6_forwarding(original: "Callable[[Any, bool], None]") -> "Callable[..., None]":
    """Wraps `Namespace.create` so that it never turns IPv6 forwarding off in an existing namespace."""

    def create(self: Any, ipv6_forwarding: bool = True) -> None:
        uses = self.use_ipv6
        self.use_ipv6 = uses and (ipv6_forwarding or not self.exists())
        try:
            original(self, ipv6_forwarding)
        finally:
            self.use_ipv6 = uses

    return create


def respawn_when_peer_responds(
    original: "Callable[[Any, Any], None]",
    peer_responds: "Callable[[str], bool]",
    clock: "Callable[[], float]" = time.monotonic,
) -> "Callable[[Any, Any], None]":
    """Wraps `ProcessMonitor._respawn_action` to restart a router's keepalived only once `peer_responds(router ID)`."""
    stopped: dict[str, tuple[float, float]] = {}
    backoff_until = -math.inf

    def respawn(self: Any, process: Any) -> None:
        nonlocal backoff_until
        if process.service == "keepalived":
            now = clock()
            since, seen = stopped.pop(process.uuid, (now, now))
            if now - seen >= PEER_TIMEOUT_S:
                # Something else has started it since the last check.
                since = now
            if now - since < PEER_TIMEOUT_S:
                # Routers are checked one by one. With the tunnels down, hundreds of probes would each time out.
                if now >= backoff_until and not peer_responds(process.uuid):
                    backoff_until = clock() + PROBE_BACKOFF_S
                if now < backoff_until:
                    stopped[process.uuid] = since, now
                    return
        original(self, process)

    return respawn


def virtual_address(configuration: str) -> "tuple[str, str] | None":
    """The virtual IP and interface of a router's HA network, from its keepalived configuration."""
    found = re.search(r"virtual_ipaddress \{\s+([\d.]+)/\d+ dev (\S+)", configuration)
    return (found[1], found[2]) if found else None


def is_active_elsewhere(router: str) -> bool:
    """Whether another host answers ARP for the router through the tunnels. Takes 2 s if none does."""
    found = virtual_address((_CONFIGURATIONS / router / "keepalived.conf").read_text())
    if found is None:
        return True
    address, interface = found
    netns: Any = import_module("neutron.agent.linux.ip_lib").IPWrapper(namespace=f"qrouter-{router}").netns
    argv = ["arping", "-f", "-c", "2", "-w", "2", "-I", interface, address]
    return "Received 1 " in netns.execute(argv, extra_ok_codes=[1, 2], log_fail_as_error=False, privsep_exec=True)


def main() -> "int | None":
    # First, because it applies eventlet's monkey patching.
    agent = import_module("neutron.cmd.eventlet.agents.l3")
    instance: Any = import_module("neutron.agent.linux.keepalived").KeepalivedInstance
    instance.__init__ = with_garp_delay(instance.__init__)
    instance.build_config = with_garp_refresh(instance.build_config)
    namespace: Any = import_module("neutron.agent.l3.namespaces").Namespace
    namespace.create = keep_ipv6_forwarding(namespace.create)
    monitor: Any = import_module("neutron.agent.linux.external_process").ProcessMonitor
    monitor._respawn_action = respawn_when_peer_responds(monitor._respawn_action, is_active_elsewhere)
    return agent.main()


if __name__ == "__main__":
    sys.exit(main())
