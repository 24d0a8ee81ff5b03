"""Keep-alive connections: reused when allowed, never after a failure, and without retries."""

from __future__ import annotations

import asyncio
import gc
import re
import time
import warnings
from collections.abc import Awaitable, Callable
from pathlib import Path

import aiohttp
import pytest
from fake_cloud import FakeCloud, Mode

from fournines.clients.probes import GUEST, ApiProbe, ProbeError, Session, _connections, api_probe, catalogue, describe
from fournines.state import Vault

READ, WRITE, GUEST_HTTP = api_probe("read"), api_probe("write"), api_probe("guest-http")
CATALOGUE = b'{"catalog": [{"type": "identity"}]}'
UNSOLICITED = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(CATALOGUE), CATALOGUE)
CLOSING = UNSOLICITED.replace(b"\r\n\r\n", b"\r\nConnection: close\r\n\r\n")
CLOSES: list[Callable[[asyncio.Transport], None]] = [lambda each: each.close(), lambda each: each.abort()]
"""A graceful close and an abort."""


def run(keystone: FakeCloud, work: Callable[[Session], Awaitable[None]]) -> None:
    """Run `work` with a token, whose connection is still open."""

    async def begin() -> None:
        async with asyncio.timeout(60), Session(keystone.api(), "kept") as session:
            await session.prepare(10)
            keystone.requests.clear()
            await work(session)

    asyncio.run(begin())


def connections_of(keystone: FakeCloud) -> list[int]:
    """The connection of each request."""
    return [number for _, _, number in keystone.requests]


def test_one_connection_serves_one_request_after_the_other(keystone: FakeCloud) -> None:
    async def work(session: Session) -> None:
        for seq in range(20):
            await (READ, WRITE)[seq % 2].once(session, seq)
        assert len(connections_of(keystone)) == 20
        assert len(set(connections_of(keystone))) == 1

    run(keystone, work)


def test_a_drills_requests_do_not_wait_for_each_other(keystone: FakeCloud) -> None:
    """Probes are open-loop: the pool has room even when all requests to one API hang until their deadlines."""
    asked = [probe for probe in catalogue().values() if isinstance(probe, ApiProbe)]
    for service in {probe.service for probe in asked}:
        pending = sum(probe.deadline_s / probe.interval_s + 1 for probe in asked if probe.service == service)
        assert pending <= _connections.POOL / 2, "also at twice the rate"

    async def work(session: Session) -> None:
        await asyncio.to_thread(keystone.become, "hang")
        hung = [asyncio.create_task(READ.once(session, seq)) for seq in range(_connections.POOL)]
        async with asyncio.timeout(30):
            while len(keystone.requests) < _connections.POOL:
                await asyncio.sleep(0.01)
        assert len(set(connections_of(keystone))) == _connections.POOL
        for task in hung:
            task.cancel()
        await asyncio.gather(*hung, return_exceptions=True)

    run(keystone, work)


def test_guest_requests_use_fresh_connections(keystone: FakeCloud) -> None:
    async def work(session: Session) -> None:
        for seq in range(3):
            await GUEST_HTTP.once(session, seq)
            await session.request("GET", GUEST, "/cgi-bin/write")
        assert len(set(connections_of(keystone))) == 6

    run(keystone, work)


def test_a_connection_closed_by_the_server_is_not_reused(keystone: FakeCloud) -> None:
    async def work(session: Session) -> None:
        for close in CLOSES:
            await READ.once(session, 0)
            assert await asyncio.to_thread(keystone.on_connections, close, last=True) == 1
            await READ.once(session, 1)
        assert len(connections_of(keystone)) == 4
        assert len(set(connections_of(keystone))) == 3, "the second connection spans both iterations"

    run(keystone, work)


@pytest.mark.parametrize(("answer", "kind"), [(UNSOLICITED[:-1], "deadline"), (CLOSING, "")], ids=["half", "close"])
def test_a_connection_is_reused_only_if_its_response_allows(answer: bytes, kind: str, keystone: FakeCloud) -> None:
    """A partial response until the deadline, and a complete one with `Connection: close` (RFC 9112, 9.6)."""

    async def work(session: Session) -> None:
        await asyncio.to_thread(keystone.become, "hang")
        first = asyncio.create_task(once(session))
        async with asyncio.timeout(20):
            while not keystone.requests:
                await asyncio.sleep(0.01)
        await asyncio.to_thread(keystone.on_connections, lambda each: each.write(answer))
        assert await first == kind
        await asyncio.to_thread(keystone.become, "up")
        await READ.once(session, 1)
        assert len(connections_of(keystone)) == len(set(connections_of(keystone))) == 2

    async def once(session: Session) -> str:
        try:
            async with asyncio.timeout(2):
                await READ.once(session, 0)
        except TimeoutError as error:
            return describe(error)[0]
        return ""

    run(keystone, work)


def test_the_client_closes_idle_connections_before_haproxy() -> None:
    """Without `timeout http-keep-alive`, HAProxy applies `timeout http-request`."""
    text = (Path(__file__).parents[3] / "golden/lab/c1/etc/haproxy/haproxy.cfg").read_text()
    said = dict(re.findall(r"timeout (http-keep-alive|http-request) (\d+)s", text))
    assert float(said.get("http-keep-alive", said["http-request"])) / 2 >= _connections.IDLE_S


def test_a_long_idle_connection_is_not_reused(keystone: FakeCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_connections, "IDLE_S", 0.3)

    async def work(session: Session) -> None:
        await READ.once(session, 0)
        await asyncio.sleep(1)
        await READ.once(session, 1)
        assert len(set(connections_of(keystone))) == 2

    run(keystone, work)


@pytest.mark.parametrize("probe", [READ, WRITE], ids=lambda probe: probe.name)
@pytest.mark.parametrize("close", CLOSES, ids=["close", "abort"])
@pytest.mark.parametrize("turns", [0, 1])
def test_a_request_that_races_with_the_servers_close_fails(
    turns: int, probe: ApiProbe, close: Callable[[asyncio.Transport], None], keystone: FakeCloud
) -> None:
    async def work(session: Session) -> None:
        await READ.once(session, 0)
        keystone.requests.clear()
        # Block our event loop, so that it misses the close. After one turn it notices just before writing a body.
        keystone.on_connections(close)
        time.sleep(0.2)
        for _ in range(turns):
            await asyncio.sleep(0)
        with pytest.raises((ProbeError, aiohttp.ClientError, OSError)) as caught:
            await probe.once(session, 1)
        assert describe(caught.value)[0] in ("disconnected", "reset")
        assert keystone.requests == [], "not even on another connection"
        await probe.once(session, 2)

    run(keystone, work)


@pytest.mark.parametrize("probe", [READ, WRITE], ids=lambda probe: probe.name)
@pytest.mark.parametrize("mode", ["drop", "hang"])
def test_a_connection_that_fails_a_request_is_dropped_without_a_retry(
    mode: Mode, probe: ApiProbe, keystone: FakeCloud
) -> None:
    async def work(session: Session) -> None:
        await probe.once(session, 0)
        await asyncio.to_thread(keystone.become, mode)
        with pytest.raises((ProbeError, aiohttp.ClientError, OSError)) as caught:
            async with asyncio.timeout(0.5):
                await probe.once(session, 1)
        assert describe(caught.value)[0] == ("disconnected" if mode == "drop" else "deadline")
        assert len(connections_of(keystone)) == 2, "not even on another connection"
        await asyncio.to_thread(keystone.become, "up")
        await probe.once(session, 2)
        assert len(connections_of(keystone)) == 3
        first, second, third = connections_of(keystone)
        assert first == second != third

    run(keystone, work)


def test_unsolicited_data_is_not_taken_for_a_response(keystone: FakeCloud) -> None:
    """By default aiohttp takes it for the response to the next request, even though the server may be dead."""

    async def work(session: Session) -> None:
        await READ.once(session, 0)
        assert await asyncio.to_thread(keystone.on_connections, lambda each: each.write(UNSOLICITED)) == 1
        await asyncio.sleep(0.2)
        await asyncio.to_thread(keystone.become, "error")
        with pytest.raises(ProbeError, match="status 503"):
            await READ.once(session, 1)
        assert len(set(connections_of(keystone))) == 2

    run(keystone, work)


def test_a_complete_error_response_keeps_the_connection(keystone: FakeCloud) -> None:
    """A load balancer that returns 503 for a dead server keeps the connection open, and so does the client."""

    async def work(session: Session) -> None:
        await asyncio.to_thread(keystone.become, "error")
        for seq in range(3):
            with pytest.raises(ProbeError, match="status 503"):
                await READ.once(session, seq)
        assert len(set(connections_of(keystone))) == 1

    run(keystone, work)


def test_no_connection_is_reused_after_a_ca_change(keystone: FakeCloud, tmp_path: Path) -> None:
    renewed = Vault(tmp_path / "renewed")
    known = Path(keystone.ca_file)

    async def work(session: Session) -> None:
        await READ.once(session, 0)
        keystone.show(renewed)
        await READ.once(session, 1)
        known.write_text(renewed.ca())
        session.refresh()
        await READ.once(session, 2)
        old, same, new = connections_of(keystone)
        assert old == same != new
        await READ.once(session, 3)
        assert connections_of(keystone)[-1] == new

    run(keystone, work)


def test_closing_the_session_leaves_nothing_open(keystone: FakeCloud, caplog: pytest.LogCaptureFixture) -> None:
    async def begin() -> None:
        async with asyncio.timeout(60), Session(keystone.api(), "kept") as session:
            await session.prepare(10)
            await asyncio.gather(*(READ.once(session, seq) for seq in range(10)))
            keystone.tokens.clear()
            await asyncio.to_thread(keystone.become, "hang")
            asked = len(keystone.requests)
            session._renew()  # pyright: ignore[reportPrivateUsage]
            while len(keystone.requests) == asked:
                await asyncio.sleep(0.01)
        assert asyncio.all_tasks() == {asyncio.current_task()}

    gc.collect()  # flush the warnings of earlier tests
    with warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        asyncio.run(begin(), debug=True)
        gc.collect()
    assert [str(each.message) for each in said if "nclosed" in str(each.message)] == []
    assert [record.message for record in caplog.records if "nclosed" in record.message] == []
    until = time.monotonic() + 10
    while keystone.on_connections(lambda each: None):
        assert time.monotonic() < until, "the server still has connections"
        time.sleep(0.02)
