"""The DNS client and its probe, against servers on the loopback."""

from __future__ import annotations

import asyncio
import contextlib
import random
import struct
from types import SimpleNamespace

import pytest

from fournines.clients.probes import ProbeError, api_probe
from fournines.services.bind.onhost import dns_query
from fournines.services.bind.onhost.dns_query import PTR, SOA, MalformedError, parse, question

QUESTION_NAME = b"\xc0\x0c"
RIGHT, WRONG, REFUSED, SILENT = bytes([192, 0, 2, 1]), bytes([192, 0, 2, 9]), b"", None


def response(asked, data):
    header = struct.pack("!5H", 0x8400 if data else 0x8005, 1, bool(data), 0, 0)
    record = QUESTION_NAME + asked[-4:] + struct.pack("!IH", 60, len(data)) + data
    return asked[:2] + header + asked[12:] + (record if data else b"")


class Server(asyncio.DatagramProtocol):
    def __init__(self, data):
        self.data = data

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, asked, client):
        if self.data is not SILENT:
            self.transport.sendto(response(asked, self.data), client)


@pytest.mark.parametrize(
    ("answers", "error"),
    [((SILENT, REFUSED, RIGHT), None), ((REFUSED, REFUSED), "no answer"), ((SILENT, WRONG), "body")],
)
def test_one_right_answer_is_enough(monkeypatch, answers, error):
    async def probe():
        servers, port = {f"127.0.0.{n}": Server(data) for n, data in enumerate(answers, 1)}, 0
        for address, server in servers.items():
            await asyncio.get_running_loop().create_datagram_endpoint(lambda it=server: it, (address, port))
            port = server.transport.get_extra_info("sockname")[1]
        monkeypatch.setattr(dns_query, "PORT", port)
        try:
            return await api_probe("dns-answer").once(SimpleNamespace(api=SimpleNamespace(name_servers=servers)), 0)
        except ProbeError as failed:
            return failed.kind
        finally:
            for server in servers.values():
                server.transport.close()

    assert asyncio.run(probe()) == error


@pytest.mark.parametrize(
    ("kind", "data", "value"),
    [(PTR, b"\3www" + QUESTION_NAME, "www.a.test."), (SOA, QUESTION_NAME * 2 + struct.pack("!I16x", 77), "77")],
)
def test_a_response_is_read_or_refused(kind, data, value):
    asked, rng = question("a.test.", kind), random.Random(kind)
    whole = response(asked, data)
    assert parse(asked, whole) == ("NOERROR", (value,))
    with pytest.raises(MalformedError):
        parse(question("b.test.", kind), whole)
    with pytest.raises(MalformedError):
        parse(asked, whole[: len(asked)] + bytes([0xC0, len(asked)]))
    for _ in range(500):
        damaged = bytearray(whole)
        damaged[rng.randrange(len(whole))] = rng.randrange(256)
        with contextlib.suppress(MalformedError):
            parse(asked, bytes(damaged[: rng.randrange(2 * len(whole))]))
