"""Keeps connections to the VIP alive when the routers rehash them, as they do whenever a controller comes or goes.

A TCP segment that matches no local connection travels round the live controllers, over VXLAN, until one has its socket.
That one replies directly. If none has, the segment returns to where it entered, and that kernel validates its SYN
cookie or resets the client. A host recognises its own connections by a mark, which a socket inherits from its SYN.
"""

import contextlib
import os
import socket
import struct
import time
from collections.abc import Sequence
from typing import Any

from fournines.commands import capture, output_of
from fournines.services.bgp.onhost.anycast_rule import ring

DEVICE = "anycast"
PORT = 8472
"""Open vSwitch has the standard port."""
_TABLE = "ip fournines_anycast"
_MARK = 0x9999
_ROUND_S, _MISSES = 0.2, 4
"""A peer is dead after that many rounds without a reply: about when BFD gives it up."""
_VXLAN, _TCP_IP = 50, 40
"""Bytes of headers."""
_RECHECK_S = 30.0
_ECHO = struct.Struct("!BBHHH")


def _mac(address: str) -> str:
    return "02:99:" + socket.inet_aton(address).hex(":")


def _next_hop(peer: str, members: Sequence[str]) -> str:
    """`dup` needs a gateway that is routed through the tunnel. Only this host knows these addresses."""
    return f"169.254.99.{members.index(peer) + 2}"


def _rules(settings: "dict[str, Any]", alive: Sequence[str]) -> str:
    vips, mss = ", ".join(settings["vips"]), settings["mtu"] - _VXLAN - _TCP_IP
    members, tunnel, pass_on = settings["members"], f'iifname "{DEVICE}"', ""
    if found := ring(settings["address"], members, alive):
        pass_on = f"""
        {tunnel} ip ttl 1 accept
        iifname != "{DEVICE}" ip ttl set {found[1]}
        counter dup to {_next_hop(found[0], members)} device "{DEVICE}" drop"""
    # Routers hash "fragmentation needed" by other fields than its connection.
    too_big = "".join(f' dup to {_next_hop(each, members)} device "{DEVICE}"' for each in alive)
    return f"""table {_TABLE}
delete table {_TABLE}
table {_TABLE} {{
    chain prerouting {{
        type filter hook prerouting priority mangle;
        iif lo accept
        ip daddr != {{ {vips} }} accept
        icmp type destination-unreachable iifname != "{DEVICE}"{too_big} accept
        meta l4proto != tcp accept
        tcp flags & syn == syn meta mark set {_MARK} accept
        # The listener has no mark. A socket in a handshake or in TIME-WAIT matches no test of its mark.
        socket mark 0 goto pass_on
        socket transparent 0 accept
        socket transparent 1 accept
        goto pass_on
    }}
    chain pass_on {{{pass_on}
    }}
    # Clients' segments must fit into the tunnel.
    chain output {{
        type filter hook output priority mangle;
        ip saddr {{ {vips} }} oif != lo tcp flags & syn == syn tcp option maxseg size set {mss}
    }}
}}
"""


def _create_tunnel(own: str, members: Sequence[str], mtu: int) -> None:
    """Leaves a new device down: peers take a host that answers through it for one that passes packets on."""
    if not os.path.exists(f"/proc/sys/net/ipv4/conf/{DEVICE}"):
        vxlan = ("id", "9999", "local", own, "dstport", str(PORT), "nolearning")
        output_of("ip", "link", "add", DEVICE, "address", _mac(own), "type", "vxlan", *vxlan)
    output_of("ip", "link", "set", DEVICE, "mtu", str(mtu - _VXLAN))
    output_of("ip", "address", "replace", "169.254.99.1/24", "dev", DEVICE, "scope", "link")
    with open(f"/proc/sys/net/ipv4/conf/{DEVICE}/rp_filter", "w", encoding="ascii") as file:
        file.write("2")
    for peer in (each for each in members if each != own):
        output_of("bridge", "fdb", "replace", _mac(peer), "dev", DEVICE, "dst", peer, "self", "permanent")
        for address in (peer, _next_hop(peer, members)):
            output_of("ip", "neighbour", "replace", address, "lladdr", _mac(peer), "dev", DEVICE, "nud", "permanent")


class _Pings:
    """ICMP through the tunnel. The peer's kernel answers, however busy its CPUs are."""

    def __init__(self, own: str, peers: Sequence[str]) -> None:
        self._missed = dict.fromkeys(peers, 0)
        self._out, self._in = (socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP) for _ in range(2))
        self._out.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, DEVICE.encode())
        for each in (self._out, self._in):
            each.bind((own, 0))
            each.setblocking(False)
        self._request = _ECHO.pack(8, 0, 0xFFFF - 0x0800 - _MARK, _MARK, 0)
        self._reply = _ECHO.pack(0, 0, 0xFFFF - _MARK, _MARK, 0)

    def alive(self) -> "list[str]":
        """One round. Rounds are counted, not timed, so that this program's own stall kills no peer."""
        for peer in self._missed:
            self._missed[peer] += 1
            with contextlib.suppress(OSError):
                self._out.sendto(self._request, (peer, 0))
        time.sleep(_ROUND_S)
        with contextlib.suppress(OSError):
            for _ in range(1000):
                packet, (peer, _) = self._in.recvfrom(128)
                if peer in self._missed and packet.endswith(self._reply):
                    self._missed[peer] = 0
        return [peer for peer, missed in self._missed.items() if missed < _MISSES]


def keep(settings: "dict[str, Any]") -> None:
    """Runs forever. The rules stay when it ends. Raises SystemExit."""
    own, members = settings["address"], settings["members"]
    alive = peers = [each for each in members if each != own]
    _create_tunnel(own, members, settings["mtu"])
    output_of("nft", "-f", "-", stdin=_rules(settings, alive))
    output_of("ip", "link", "set", DEVICE, "up")
    pings, checked = _Pings(own, peers), time.monotonic()
    while True:
        before, alive, flushed = alive, pings.alive(), False
        if time.monotonic() - checked > _RECHECK_S:
            checked, flushed = time.monotonic(), capture("nft", "list", "table", *_TABLE.split()).returncode != 0
        if alive != before or flushed:
            output_of("nft", "-f", "-", stdin=_rules(settings, alive))
            print(f"live peers: {', '.join(alive) or 'none'}", flush=True)
