"""More is asked than the cloud can answer: it goes on answering what it can."""

from __future__ import annotations

import asyncio
import os
import time

import aiohttp
import pytest
from standing_lab import Standing

from fournines.clients.prober.selection import api_of
from fournines.clients.probes import ProbeError, Session, api_probe

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

PATIENCE_S = 2
WORKERS = 12


async def token(session: Session, patience_s: float) -> bool:
    """Whether one came in time."""
    try:
        async with asyncio.timeout(patience_s):
            await api_probe("token").once(session, 0)
    except (TimeoutError, ProbeError, aiohttp.ClientError, OSError):
        return False
    return True


async def capacity(session: Session, seconds: float) -> float:
    """Tokens a second, when a few clients ask on end."""
    end = time.monotonic() + seconds

    async def work() -> int:
        count = 0
        while time.monotonic() < end:
            count += await token(session, 20)
        return count

    return sum(await asyncio.gather(*(work() for _ in range(WORKERS)))) / seconds


async def flood(session: Session, rate: float, seconds: float) -> list[bool]:
    """Whether each came in time, in the order in which they were asked for."""
    asked: list[asyncio.Task[bool]] = []
    for _ in range(int(rate * seconds)):
        asked.append(asyncio.create_task(token(session, PATIENCE_S)))
        await asyncio.sleep(1 / rate)
    return await asyncio.gather(*asked)


def test_an_overload_leaves_no_answer_too_late_for_everybody(standing: Standing) -> None:
    """Requests of clients that had given up filled the queue: of 24 a second none was answered in time, of 12 all."""

    async def run() -> tuple[float, list[bool]]:
        async with Session(api_of(standing.cloud, standing.state.vault())) as session:
            able = await capacity(session, 10)
            return able, await flood(session, 1.7 * able, 24)

    able, came = asyncio.run(run())
    late = came[len(came) // 2 :]
    assert sum(late) > len(late) / 10, (
        f"{sum(late)} of {len(late)} in the second half, at 1.7 times {able:.1f} a second"
    )
    standing.well()
