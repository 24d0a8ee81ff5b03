"""What `status` and `certs` say about certificates that hosts renew."""

from __future__ import annotations

import json
import time

import pytest
from cryptography import x509

from fournines.cli.clouds import load
from fournines.deploy.gather import CheckResult
from fournines.deploy.inspect import HostView
from fournines.ops import certs
from fournines.state import Vault

DAY = 86400


@pytest.fixture
def codes(tmp_path, monkeypatch):
    """The codes on that day, if c1 serves that certificate of the series `api`."""
    cloud = load("lab")
    vault = Vault(tmp_path)
    vault.certificate("api", ["10.0.0.10"])
    series = [x509.load_pem_x509_certificate(each["pem"].encode()) for each in vault.series("api")]
    began = time.time()

    def on(day, index, renewal=None):
        monkeypatch.setattr(time, "time", lambda: began + day * DAY)
        seen = {
            "not_after": series[index].not_valid_after_utc.timestamp(),
            "serial": f"{series[index].serial_number:X}",
        }
        views = {host.name: HostView(True, "", {}) for host in cloud.hosts}
        views["c1"] = HostView(True, "", {}, {"api": CheckResult(True, json.dumps(seen), 0)}, renewal=renewal)
        return [each.code for each in certs.check(cloud, vault, views)[1] if each.trouble]

    return on


@pytest.mark.parametrize(("day", "index"), [(0, 0), (270, 0), (270, 1), (400, 1), (3000, 11)])
def test_a_renewed_certificate_is_no_mismatch(codes, day, index):
    assert codes(day, index) == []


def test_a_daemon_that_keeps_the_old_certificate_is_a_problem_months_before_it_expires(codes):
    assert codes(284, 0) == ["CERT-RENEWAL-FAILED"]
    assert codes(370, 0) == ["CERT-RENEWAL-FAILED", "CERT-EXPIRING"]


def test_a_stopped_timer_is_a_problem_at_once(codes):
    assert codes(0, 0, CheckResult(True, "[]", 0)) == []
    assert codes(0, 0, CheckResult(True, '["its timer is inactive"]', 0)) == ["CERT-RENEWAL-FAILED"]
    assert codes(0, 0, CheckResult(False, "timed out after 5 s", 0)) == ["CERT-RENEWAL-UNKNOWN"]


def test_the_end_of_the_ca_is_announced_half_a_year_ahead(codes):
    assert codes(3469, -1) == []
    assert codes(3471, -1) == ["CERT-CA-EXPIRING"]
