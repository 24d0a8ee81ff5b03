"""What `nines status` says of a cloud that serves, when hosts answer slowly or a scheduled job fails."""

from __future__ import annotations

import os
from contextlib import ExitStack
from dataclasses import dataclass

import pytest
from running_lab import RunningLab, status_lines

from fournines.ops import status

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

JOB = "keystone-purge.service"
DROP_IN = f"/run/systemd/system/{JOB}.d"
FAILING = '[Service]\nExecStart=\nExecStart=/bin/sh -c "echo started; echo the store is unreachable >&2; exit 1"\n'


@dataclass
class Slow:
    """A host whose login never completes."""

    name: str

    def argv(self, command):
        return ["sleep", "300"]


def test_slow_controllers_are_unknown_and_not_down(built_lab: RunningLab):
    lab = built_lab
    holder = lab.vip_holder()
    slow = sorted([holder, next(host.name for host in lab.cloud.having("control") if host.name != holder)])
    found = status.look(lab.cloud, lab.state, {**lab.fleet, **{name: Slow(name) for name in slow}})
    assert not found["ok"]
    assert status_lines(found, "VIP-NOT-ACTIVE") == status_lines(found, "SERVICE-NO-QUORUM") == []
    assert (found["vip"]["holders"], found["vip"]["unknown"]) == ([], slow)
    assert (found["quorum"]["galera"]["ok"], found["quorum"]["pacemaker"]["ok"]) == (None, True)


def test_a_failed_job_is_one_line_with_its_last_message(built_lab: RunningLab):
    lab = built_lab
    undo = f"rm -rf {DROP_IN}; systemctl daemon-reload; systemctl reset-failed {JOB}"
    fail = f"mkdir -p {DROP_IN}; cat >{DROP_IN}/fail.conf; systemctl daemon-reload; ! systemctl start {JOB}"
    with ExitStack() as heal:
        for host in ("c1", "c2"):
            heal.callback(lab.on, host, "sh", "-c", undo)
            lab.on(host, "sh", "-c", fail, stdin=FAILING)
        found = lab.json("status", exits=(1,))
    assert status_lines(found, "JOB-FAILED") == ["the job keystone-purge failed on c1, c2: the store is unreachable"]
    assert status_lines(found, "HOST-DEGRADED") == []
