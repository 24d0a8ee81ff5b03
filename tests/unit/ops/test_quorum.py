"""Quorum when members' facts time out."""

from __future__ import annotations

from dataclasses import replace

import pytest
from views import GONE, cloud, galera, host, member

from fournines.deploy.inspect import ServiceView
from fournines.ops.quorum import quorum

READY = member(galera())
APART = member(galera(conf_id=4))
MINORITY = member(galera(status="non-Primary", ready=False), ok=False)
LATE = replace(member(), facts_timed_out=True)
HUNG = replace(member(ok=False), facts_timed_out=True)
DOWN = member(ok=False)


@pytest.mark.parametrize(
    ("members", "serving", "lost"),
    [
        ((READY, READY, READY), 3, False),
        ((LATE, LATE, LATE), 3, False),
        ((READY, LATE, LATE), 3, False),
        ((MINORITY, LATE, LATE), 2, False),
        ((READY, HUNG, HUNG), 1, False),
        ((HUNG, HUNG, HUNG), 0, True),
        ((MINORITY, HUNG, HUNG), 0, True),
        ((READY, APART, LATE), 0, True),
        ((READY, DOWN, DOWN), 1, True),
        ((LATE, None, None), 1, True),
    ],
)
def test_a_timeout_is_no_lost_vote(members: tuple[ServiceView | None, ...], serving: int, lost: bool) -> None:
    views = {f"c{number}": host(galera=each) if each else GONE for number, each in enumerate(members, 1)}
    found = quorum(cloud(), views, "galera")
    assert found
    assert (found.serving, found.lost) == (serving, lost)
