"""One non-recursive DNS question over UDP, never retried."""

import socket
from typing import Any, NamedTuple

from dns import exception, flags, message, rcode
from dns.rdatatype import RdataType

PORT = 53
A, NS, SOA, PTR = RdataType.A, RdataType.NS, RdataType.SOA, RdataType.PTR


class MalformedError(OSError):
    """A datagram is not a response to the question."""


class Response(NamedTuple):
    status: str
    values: "tuple[str, ...]"
    """The authoritative answers of the wanted type: addresses, names, or an SOA's serial."""


def question(name: str, kind: int) -> bytes:
    return message.make_query(name, RdataType(kind), flags=0).to_wire()


def parse(asked: bytes, data: bytes) -> Response:
    """Raises MalformedError."""
    try:
        query, response = message.from_wire(asked), message.from_wire(data)
    except exception.DNSException as error:
        raise MalformedError(str(error)) from None
    if not query.is_response(response):
        raise MalformedError("a response to another question")
    kind = query.question[0].rdtype
    answers: Any = [each for each in response.answer if each.rdtype == kind and response.flags & flags.AA]
    values = sorted(str(record.serial if kind == SOA else record) for each in answers for record in each)
    return Response(rcode.to_text(response.rcode()), tuple(values))


def ask(server: str, name: str, kind: int, timeout: float = 2, port: int = PORT) -> Response:
    """Raises OSError."""
    asked = question(name, kind)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.settimeout(timeout)
        udp.connect((server, port))
        udp.send(asked)
        return parse(asked, udp.recv(4096))
