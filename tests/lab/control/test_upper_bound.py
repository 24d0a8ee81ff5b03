"""A drill's upper bounds hold for a client that the drill knows nothing of."""

import json
import math
import os
from pathlib import Path

import pytest
from drill_support import conclusive_drill, failed_audits
from independent_client import REQUESTS, drill_times, longest_outage, polling

from fournines.clients.prober.selection import admin_of

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def test_an_independent_client_sees_no_outage_beyond_the_upper_bound(lab):
    """Nova's and Neutron's probes are sparse here, and their deadline outlasts the failover: none of them need fail."""
    with polling(admin_of(lab.cloud, lab.state.vault()), list(REQUESTS)) as seen:
        report = conclusive_drill(lab, "power-loss", "--target", "vip")
    Path(report["results"], "independent-client.json").write_text(json.dumps(seen))
    inject, stop = drill_times(Path(report["results"]))
    probes = {probe["name"]: probe for probe in report["probes"]}
    outages = {name: longest_outage(requests, inject, stop) for name, requests in seen.items()}
    for name, outage in outages.items():
        print(f"{name}: the client saw {outage:.2f} s, the drill {probes[name]['interruption']}")
    for name, (_, _, deadline) in REQUESTS.items():
        assert probes[name]["deadline_s"] == deadline
        assert any(start < inject and end < math.inf for start, end in seen[name]), f"{name} was never served"
        # The table prints this bound, rounded up.
        assert 0 < outages[name] <= probes[name]["interruption"]["upper_s"], name
    assert failed_audits(report) == []
