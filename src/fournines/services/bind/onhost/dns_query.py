"""A minimal DNS client (RFC 1035): one non-recursive question over UDP, never retried."""

import os
import socket
import struct
from typing import NamedTuple

PORT = 53
A, NS, SOA, PTR = 1, 2, 6, 12
_HEADER = struct.Struct("!2s5H")
_RECORD = struct.Struct("!HHIH")
_RESPONSE, _AUTHORITATIVE = 0x8000, 0x0400
_STATUS = {0: "NOERROR", 2: "SERVFAIL", 3: "NXDOMAIN", 5: "REFUSED"}


class MalformedError(OSError):
    """A datagram is not a response to the question."""


class Response(NamedTuple):
    status: str
    values: "tuple[str, ...]"
    """The authoritative answers of the wanted type: addresses, names, or an SOA's serial."""


def question(name: str, kind: int) -> bytes:
    labels = b"".join(bytes([len(label)]) + label for label in name.rstrip(".").encode("ascii").split(b"."))
    return _HEADER.pack(os.urandom(2), 0, 1, 0, 0, 0) + labels + struct.pack("!xHH", kind, 1)


def parse(asked: bytes, data: bytes) -> Response:
    """Raises MalformedError."""
    try:
        serial, flags, _, answers, _, _ = _HEADER.unpack_from(data)
        if serial != asked[:2] or not flags & _RESPONSE or not data.startswith(asked[_HEADER.size :], _HEADER.size):
            raise MalformedError("a response to another question")
        at = len(asked)
        values: list[str] = []
        for _ in range(answers if flags & _AUTHORITATIVE else 0):
            at = _name(data, at)[1]
            kind, _, _, size = _RECORD.unpack_from(data, at)
            at += _RECORD.size
            if kind == int.from_bytes(asked[-4:-2]):
                values.append(_value(kind, data, at))
            at += size
    except (IndexError, struct.error):
        raise MalformedError("a truncated response") from None
    return Response(_STATUS.get(flags & 15, f"RCODE {flags & 15}"), tuple(sorted(values)))


def ask(server: str, name: str, kind: int, timeout: float = 2, port: int = PORT) -> Response:
    """Raises OSError."""
    asked = question(name, kind)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.settimeout(timeout)
        udp.connect((server, port))
        udp.send(asked)
        return parse(asked, udp.recv(4096))


def _value(kind: int, data: bytes, at: int) -> str:
    if kind == A:
        return ".".join(map(str, struct.unpack_from("4B", data, at)))
    name, at = _name(data, at)
    return str(struct.unpack_from("!I", data, _name(data, at)[1])[0]) if kind == SOA else name


def _name(data: bytes, at: int) -> "tuple[str, int]":
    """A possibly compressed name, and the offset after it."""
    name, end = "", 0
    for _ in range(255):
        size = data[at]
        if not size:
            return name, end or at + 1
        if size >= 0xC0:
            end, at = end or at + 2, (size & 0x3F) << 8 | data[at + 1]
        else:
            name += data[at + 1 : at + 1 + size].decode("ascii", "replace") + "."
            at += 1 + size
    raise MalformedError("a compression loop")
