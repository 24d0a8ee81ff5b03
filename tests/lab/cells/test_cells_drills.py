"""Ten drills of a cell: no audit may fail."""

import pytest
from cells_support import active_on, guest
from drill_support import conclusive_drill, failed_audits

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

DRILLS = (
    ("cell-loss", "cell2:all"),
    ("kill", "mariadb.cell2:k1"),
    ("kill", "rabbitmq.cell2:k2"),
    ("kill", "nova-conductor.cell2:k3"),
    ("kill", "haproxy-local:k2"),
    ("kill", "nova-conductor:c1"),
    ("freeze", "mariadb.cell2:k1"),
    ("power-loss", "k1"),
    ("partition", "k3"),
)


def assert_audits_pass(lab, fault, target):
    report = conclusive_drill(lab, fault, "--target", target, "--focus", "compute-read")
    assert failed_audits(report) == []
    details = {audit["name"]: audit["detail"] for audit in report["audits"]}
    assert all("cell2: " in details[name] for name in ("one-primary-component", "tables-equal", "quorum-queues-whole"))


@pytest.mark.parametrize(("fault", "target"), DRILLS)
def test_no_audit_fails(built_lab, fault, target):
    assert_audits_pass(built_lab, fault, target)


def test_the_guests_of_a_lost_compute_host_stay_in_its_cell(lab, sdk):
    with guest(sdk, "g3") as server:
        active_on(sdk, server, {"g3"})
        assert_audits_pass(lab, "compute-power-loss", "g3")
        active_on(sdk, server, {"g4"})
