"""clouds/pair.yaml in its four worst faults, three times each. Outages are printed, not judged."""

import os

import pytest
from drill_support import conclusive_drill, failed_audits
from pair_support import confirmed_messages, writer

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

FAULTS = ("power-loss", "controller-partition", "power-and-bmc-loss", "blackout")
APIS = ("token", "read", "write", "compute-read", "network-read", "image-read", "volume-read", "dashboard")


def recoveries():
    """How often ext4 has replayed its journal on the lab's disks."""
    with os.popen("dmesg") as log:
        return sum("(loop" in line and "recovery complete" in line for line in log)


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("repetition", [1, 2, 3])
def test_nothing_is_lost_and_service_returns_unattended(lab, fault, repetition):
    active, replayed = writer(lab), recoveries()
    with confirmed_messages(lab):
        report = conclusive_drill(lab, fault, *(() if fault == "blackout" else ("--target", "writer")))
        assert failed_audits(report) == []
    audits = {audit["name"]: audit["detail"] for audit in report["audits"]}
    probes = {probe["name"]: probe for probe in report["probes"]}
    print(f"RESULT {fault} {repetition}:", audits["disk-mounted-once"], "|", audits["recovered"], *report["notes"])
    print("RESULT", {name: probes[name]["interruption"] for name in APIS})
    assert "acknowledged-writes" in audits
    if fault == "controller-partition":
        assert "later" not in audits["disk-mounted-once"].partition(";")[0], "the active controller wins the fence race"
        assert writer(lab) == active
        return
    assert recoveries() > replayed, "a power loss unmounts nothing cleanly"
    if fault == "power-loss":
        assert writer(lab) != active
        assert not [note for note in report["notes"] if note.startswith("not served")], "it failed over before the heal"
