"""Quorum when members or their facts time out."""

from __future__ import annotations

from dataclasses import replace

import pytest
from views import GONE, cloud, galera, host, member

from fournines.deploy.inspect import HostView, ServiceView
from fournines.ops.quorum import quorum

READY = member(galera())
APART = member(galera(conf_id=4))
MINORITY = member(galera(status="non-Primary", ready=False), ok=False)
LATE = replace(member(), facts_timed_out=True)
HUNG = replace(member(ok=False), facts_timed_out=True)
DOWN = member(ok=False)
OFF = replace(GONE, off=True)


@pytest.mark.parametrize(
    ("members", "serving", "holds"),
    [
        ((READY, READY, READY), 3, True),
        ((LATE, LATE, LATE), 3, True),
        ((READY, LATE, LATE), 3, True),
        ((MINORITY, LATE, LATE), 2, True),
        ((READY, READY, GONE), 2, True),
        ((READY, HUNG, HUNG), 1, None),
        ((HUNG, HUNG, HUNG), 0, None),
        ((MINORITY, HUNG, HUNG), 0, None),
        ((READY, GONE, GONE), 1, None),
        ((LATE, GONE, GONE), 1, None),
        ((GONE, GONE, GONE), 0, None),
        ((READY, APART, LATE), 0, False),
        ((READY, DOWN, DOWN), 1, False),
        ((MINORITY, MINORITY, GONE), 0, False),
        ((LATE, OFF, OFF), 1, False),
        ((GONE, OFF, OFF), 0, False),
    ],
)
def test_a_timeout_is_no_lost_vote(
    members: tuple[ServiceView | HostView, ...], serving: int, holds: bool | None
) -> None:
    views = {
        f"c{number}": each if isinstance(each, HostView) else host(galera=each)
        for number, each in enumerate(members, 1)
    }
    found = quorum(cloud(), views, "galera")
    assert found
    assert (found.serving, found.holds) == (serving, holds)
