"""The release's campaign: 50 drills of all kinds with `--workload`, on the populated default lab."""

from collections import Counter

import pytest
from population_support import EVACUATED_AS, guests

pytestmark = [pytest.mark.lab, pytest.mark.timeout(12 * 3600)]

DRILLS = 50


def test_no_audit_fails_and_the_customers_lose_nothing(lab, populated):
    before = guests(populated)
    lab.wait_healthy(600)
    args = ("prove", "--drills", str(DRILLS), "--seed", "1", "--workload")
    campaign = lab.json(*args, timeout=11 * 3600, exits=(0, 1, 7))
    results = Counter(drill["result"] for drill in campaign["drills"])
    print(campaign["campaign"], results)
    # A void drill has audits too; only its outages are unknown. One that did not start has none.
    assert [drill for drill in campaign["drills"] if set(drill["audits"]) != {"ok"}] == []
    assert (results.total(), campaign["ended"]) == (DRILLS, True), campaign["why"]

    killed = any(drill["fault"] == "instance-kill" for drill in campaign["drills"])
    for name, guest in guests(populated).items():
        if guest["status"] == EVACUATED_AS.get(before[name]["status"]):
            populated.expect(
                f"guest/{name}", status=guest["status"], domains=["running"] * (guest["status"] == "ACTIVE")
            )
        elif killed and (guest["status"], guest["domains"]) == ("RESCUE", []):
            populated.expect(f"guest/{name}", domains=[])
    lab.assert_audit_ok(180)
