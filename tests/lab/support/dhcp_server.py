"""A DHCP and DNS server on raw Ethernet frames. QEMU's own has no MTU or route options, and leases for a day."""

from __future__ import annotations

import socket
import struct
import threading
from ipaddress import IPv4Address

SERVER = IPv4Address("10.5.0.2")
CLIENT = IPv4Address("10.5.0.10")
_MAC = bytes.fromhex("525400000002")
_COOKIE = bytes.fromhex("63825363")
_DISCOVER, _OFFER, _REQUEST, _ACK = 1, 2, 3, 5


class Server:
    """Serves one QEMU `-netdev socket,udp=...`, one frame per datagram, until closed.

    Ignores the first `ignore_first` DHCP messages, like a server that has not started yet. `options` may be changed
    while it runs. `names`: the A records.
    """

    def __init__(
        self, options: dict[int, bytes], ignore_first: int, names: dict[str, IPv4Address] | None = None
    ) -> None:
        self.options = options
        self._names = names or {}
        self.uplink: tuple[str, int] | None = None
        """A second netdev, bridged to the guest for all frames that this server does not answer."""
        self._ignore_first = ignore_first
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind(("127.0.0.1", 0))
        self.port: int = self._socket.getsockname()[1]
        self.requests = 0
        """Number of DHCPREQUESTs, including renewals."""
        self._closing = threading.Event()
        self._socket.settimeout(0.2)
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._closing.set()
        self._thread.join(10)
        self._socket.close()

    def _serve(self) -> None:
        guest = None
        while not self._closing.is_set():
            try:
                frame, sender = self._socket.recvfrom(2048)
            except OSError:
                continue
            if sender == self.uplink:
                if guest:
                    self._socket.sendto(frame, guest)
                continue
            guest = sender
            if reply := self._arp(frame) or self._dhcp(frame) or self._dns(frame):
                self._socket.sendto(reply, guest)
            elif self.uplink:
                self._socket.sendto(frame, self.uplink)

    def _arp(self, frame: bytes) -> bytes | None:
        if frame[12:14] != b"\x08\x06" or frame[38:42] != SERVER.packed or frame[20:22] != b"\0\1":
            return None
        sender = frame[22:32]
        return frame[6:12] + _MAC + frame[12:20] + b"\0\2" + _MAC + SERVER.packed + sender

    def _dhcp(self, frame: bytes) -> bytes | None:
        if not (request := _payload(frame, 67)):
            return None
        kind = _options(request[240:]).get(53, b"\0")[0]
        if kind not in (_DISCOVER, _REQUEST):
            return None
        if self._ignore_first > 0:
            self._ignore_first -= 1
            return None
        self.requests += kind == _REQUEST
        options = {53: bytes([_OFFER if kind == _DISCOVER else _ACK]), 54: SERVER.packed, **self.options}
        body = b"\2" + request[1:12] + bytes(4) + CLIENT.packed + SERVER.packed + bytes(4) + request[28:44] + bytes(192)
        body += _COOKIE + b"".join(bytes([code, len(value)]) + value for code, value in options.items()) + b"\xff"
        return _reply(frame, b"\xff\xff\xff\xff", body)

    def _dns(self, frame: bytes) -> bytes | None:
        if not (query := _payload(frame, 53)):
            return None
        labels: list[str] = []
        at = 12
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode())
            at += 1 + length
        address = self._names.get(".".join(labels))
        wants_a = query[at + 1 : at + 3] == b"\0\1"
        answer = struct.pack(">HHHIH4s", 0xC00C, 1, 1, 60, 4, address.packed) if address and wants_a else b""
        header = query[:2] + struct.pack(">5H", 0x8580 if address else 0x8583, 1, bool(answer), 0, 0)
        return _reply(frame, frame[26:30], header + query[12 : at + 5] + answer)


def _udp(frame: bytes) -> bytes:
    return frame[14 + (frame[14] & 15) * 4 :]


def _payload(frame: bytes, port: int) -> bytes | None:
    """The data of a UDP datagram to that port."""
    if frame[12:14] != b"\x08\x00" or frame[23] != socket.IPPROTO_UDP or _udp(frame)[2:4] != struct.pack(">H", port):
        return None
    return _udp(frame)[8:]


def _reply(frame: bytes, address: bytes, body: bytes) -> bytes:
    """The frame that answers a UDP datagram, sent to that IP address."""
    source, destination = struct.unpack_from(">HH", _udp(frame))
    datagram = struct.pack(">HHHH", destination, source, 8 + len(body), 0) + body
    head = struct.pack(">BBHHHBBH", 0x45, 0, 20 + len(datagram), 0, 0, 64, socket.IPPROTO_UDP, 0)
    head += SERVER.packed + address
    head = head[:10] + struct.pack(">H", _checksum(head)) + head[12:]
    return frame[6:12] + _MAC + b"\x08\x00" + head + datagram


def _options(data: bytes) -> dict[int, bytes]:
    found: dict[int, bytes] = {}
    at = 0
    while at < len(data) and data[at] != 255:
        if data[at] == 0:
            at += 1
            continue
        found[data[at]] = data[at + 2 : at + 2 + data[at + 1]]
        at += 2 + data[at + 1]
    return found


def _checksum(header: bytes) -> int:
    total = sum(struct.unpack(f">{len(header) // 2}H", header))
    return ~(total % 0xFFFF) & 0xFFFF
