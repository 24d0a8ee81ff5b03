"""Load shedding: an overloaded cloud still answers some requests in time."""

from __future__ import annotations

import asyncio
import os
import time

import aiohttp
import pytest
from running_lab import RunningLab

from fournines.clients.prober.selection import api_of
from fournines.clients.probes import ProbeError, Session, api_probe

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

DEADLINE_S = 2
WORKERS = 12


async def token(session: Session, deadline_s: float) -> bool:
    """Whether a token was issued in time."""
    try:
        async with asyncio.timeout(deadline_s):
            await api_probe("token").once(session, 0)
    except (TimeoutError, ProbeError, aiohttp.ClientError, OSError):
        return False
    return True


async def capacity(session: Session, seconds: float) -> float:
    """Tokens per second, with a few clients that send requests back to back."""
    end = time.monotonic() + seconds

    async def work() -> int:
        count = 0
        while time.monotonic() < end:
            count += await token(session, 20)
        return count

    return sum(await asyncio.gather(*(work() for _ in range(WORKERS)))) / seconds


async def flood(session: Session, rate: float, seconds: float) -> list[bool]:
    """Send requests at that rate. Returns, in order, whether each succeeded in time."""
    requests: list[asyncio.Task[bool]] = []
    for _ in range(int(rate * seconds)):
        requests.append(asyncio.create_task(token(session, DEADLINE_S)))
        await asyncio.sleep(1 / rate)
    return await asyncio.gather(*requests)


def test_some_requests_succeed_under_overload(lab: RunningLab) -> None:
    """Without shedding, abandoned requests fill the queue: at 12 per second all succeed in time, at 24 none."""

    async def run() -> tuple[float, list[bool]]:
        async with Session(api_of(lab.cloud, lab.state.vault())) as session:
            max_rate = await capacity(session, 10)
            return max_rate, await flood(session, 1.7 * max_rate, 24)

    max_rate, succeeded = asyncio.run(run())
    second_half = succeeded[len(succeeded) // 2 :]
    assert sum(second_half) > len(second_half) / 10, (
        f"{sum(second_half)} of {len(second_half)} in the second half, at 1.7 times {max_rate:.1f} a second"
    )
    lab.wait_healthy()
