"""Probes the gateway of an external network by ARP, which every gateway answers."""

import contextlib
import threading
import time
import zlib
from collections.abc import Collection

from fournines.commands import capture
from fournines.services.onhost.host_links import OWN_PORTS

TIMEOUT_S = 3.0
"""Seconds without an ARP reply after which the gateway counts as unreachable."""
_PREFIX = f"{OWN_PORTS}gw"


class Gateway:
    """Probed each second, from the host's address on the bridge."""

    def __init__(self, bridge: str, address: str) -> None:
        self._bridge, self._address = bridge, address
        self._last_reply = time.monotonic()
        threading.Thread(target=self._probe, daemon=True).start()

    def unreachable(self) -> bool:
        return time.monotonic() - self._last_reply > TIMEOUT_S

    def responds(self) -> bool:
        return self._arping("-I", self._bridge) == 0

    def _arping(self, *options: str) -> int:
        return capture("arping", "-q", "-f", "-c", "2", "-w", "2", *options, self._address).returncode

    def _probe(self) -> None:
        while True:
            begun = time.monotonic()
            # A fork may fail temporarily for lack of memory.
            with contextlib.suppress(OSError):
                if self.responds():
                    self._last_reply = time.monotonic()
            time.sleep(max(0.0, begun + 1 - time.monotonic()))


class UnnumberedGateway(Gateway):
    """On a network where the host has no address: probed from 0.0.0.0 (RFC 5227), through a port in its VLAN."""

    def __init__(self, bridge: str, address: str, vlan: "int | None") -> None:
        self.port = f"{_PREFIX}{zlib.crc32(f'{bridge} {vlan}'.encode()) >> 4:07x}"
        self._tag = [f"tag={vlan}"] if vlan else []
        self._port_works = False
        super().__init__(bridge, address)

    def responds(self) -> bool:
        if not self._port_works:
            self._add_port()
        # With -D, 1 means that the address is in use, and 2 that the port is down or gone.
        status = self._arping("-D", "-I", self.port)
        self._port_works = status in (0, 1)
        return status == 1

    def _add_port(self) -> None:
        internal = ("--", "set", "Interface", self.port, "type=internal")
        capture("ovs-vsctl", "--timeout=5", "--may-exist", "add-port", self._bridge, self.port, *self._tag, *internal)
        # The host itself must stay unreachable from that network.
        settings = ("ipv6/conf/{}/disable_ipv6=1", "ipv4/conf/{}/arp_ignore=8", "ipv4/conf/{}/rp_filter=1")
        for key, _, value in (each.format(self.port).partition("=") for each in settings):
            with contextlib.suppress(FileNotFoundError), open(f"/proc/sys/net/{key}", "w") as file:
                file.write(value)
        capture("ip", "link", "set", self.port, "up")


def remove_ports(keep: "Collection[str]") -> None:
    """Removes the probes' ports of networks that are no longer declared."""
    for port in capture("ovs-vsctl", "--timeout=5", "--bare", "--columns=name", "list", "Port").stdout.split():
        if port.startswith(_PREFIX) and port not in keep:
            capture("ovs-vsctl", "--timeout=5", "del-port", port)
