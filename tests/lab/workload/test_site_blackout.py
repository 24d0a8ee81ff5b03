"""The drill `site-blackout` with `--workload`. Each run has another order of the hosts."""

import pytest
from drill_support import failed_audits

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3000)]


@pytest.mark.parametrize("seed", range(3))
def test_the_site_returns_without_an_operator(lab, seed):
    flags = ("--workload", "--seed", str(seed), "--speed", "0.1")
    report = lab.json("drill", "site-blackout", *flags, timeout=2900, exits=(0, 1, 7))
    assert {"acknowledged-blocks", "no-fence", "recovered", "nothing-leaked"} <= {
        each["name"] for each in report["audits"]
    }
    assert failed_audits(report) == []
