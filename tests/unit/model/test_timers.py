"""Heartbeat timers: the defaults, and those that follow a cloud file's timeouts."""

import pytest

from fournines.model.timers import METAL


def test_the_loss_of_a_controller_marks_no_living_daemon_down():
    delay = max(METAL.rpc_response, METAL.bus_failover(), METAL.database_hung())
    assert METAL.service_report + delay < METAL.service_down
    assert METAL.agent_report + delay < METAL.agent_down


@pytest.mark.parametrize(
    ("section", "follows"),
    [
        ({}, {}),
        ({"agent_down": 25, "service_down": 10}, {"agent_report": 5, "service_report": 5}),
        ({"agent_down": 90, "service_down": 90}, {"agent_report": 18}),
        ({"agent_down": 25, "agent_report": 12}, {}),
        ({"agent_down": None, "etcd_election": 0.5}, {"etcd_heartbeat": 0.1}),
    ],
)
def test_a_timeout_alone_gets_a_heartbeat_interval_that_fits(section, follows):
    assert METAL.configured(section) == METAL.but(section | follows)
