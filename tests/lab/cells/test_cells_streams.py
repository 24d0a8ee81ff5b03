"""Stream fanouts: no host has a fanout queue of its own, and a broker that lost its disk gets the streams back."""

import json

import pytest
from cells_support import CELL, CELL_COMPUTE
from running_lab import wait_until

from fournines.drills.audits.quorum_queues_whole import judge
from fournines.errors import HostError
from fournines.hosts import run
from fournines.services.rabbitmq.service import queues

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


def status(lab, host):
    command = queues(host)
    return json.loads(run(lab.fleet[host], command.argv, stdin=command.stdin, timeout=command.timeout))


def test_a_compute_host_has_two_queues_in_its_cell(lab):
    names = [each["name"] for each in status(lab, "k2")["queues"]]
    assert "compute_fanout" in names
    assert not [name for name in names if "_fanout_" in name]
    assert {sum(host in name for name in names) for host in CELL_COMPUTE} == {2}


def test_a_wiped_broker_gets_a_replica_of_every_stream(lab):
    wipe = "systemctl stop rabbitmq-server; rm -r /var/lib/rabbitmq/mnesia/*; systemctl start rabbitmq-server"
    run(lab.fleet["k1"], ("sh", "-ec", wipe), timeout=600)

    def whole():
        try:
            return judge(status(lab, "k1"), CELL)[0] == "ok"
        except HostError:
            return False

    wait_until(whole, "k1 to have a replica of each queue and stream", 300)
    assert "compute_fanout" in [each["name"] for each in status(lab, "k1")["queues"]]
