"""Hosts renew their own certificates, and `plan` and `apply` agree with them."""

from __future__ import annotations

import datetime as dt
import hashlib
import json
import time
from dataclasses import replace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from deploy_support import words
from hypothesis import given
from hypothesis import strategies as st

from fournines.deploy import renewal
from fournines.deploy.agent import renewal_rule, unit_actions
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.machine import Machine
from fournines.deploy.agent.programs import Result
from fournines.deploy.onhost import renew_certificates, renewal_facts
from fournines.model.resources import File, Unit
from fournines.model.steps import HostPart, Stage
from fournines.services import Certificate
from fournines.services.tls import RENEWAL_CONFIG, pem_file
from fournines.state import Vault, authority

DAY = 86400
API = Certificate("api", ("10.0.0.10",), "/etc/api.pem", 443)
PROXY = Unit(name="proxy.service", reload_reads=(API.path,))
SERIES = [{"from": 200 * k, "until": 200 * k + 300, "pem": f"{k}\n"} for k in range(5)]


class Deployed:
    """A host with a proxy that serves `API`, and a clock that tests set."""

    def __init__(self, host, vault, monkeypatch):
        self.host = host
        self.vault = vault
        self.machine = Machine(str(host.root))
        self._monkeypatch = monkeypatch
        host.put("/etc/systemd/system/proxy.service", "[Install]\n")
        self.apply()
        self._began = time.time()
        host.calls()

    def resources(self):
        own = (pem_file(self.vault, API), PROXY)
        base = Stage(name="base", after=(), parts=(HostPart(host="c1", resources=(), health=None),))
        (part,) = renewal.added(base, [replace(base, parts=(replace(base.parts[0], resources=own),))]).parts
        return (*(each for each in part.resources if getattr(each, "path", "") == RENEWAL_CONFIG), *own)

    def apply(self):
        for change in self.host.write(*self.resources())["left"]:
            unit = {"name": PROXY.name, "action": change["action"], "reads": [], "reload_reads": [API.path]}
            self.host.here("units", units=[unit], timeout=5)

    def plan(self):
        return words(self.host.look(*self.resources()))

    def on_day(self, day):
        self._monkeypatch.setattr(time, "time", lambda: self._began + day * DAY)
        return self

    def renew(self):
        return renew_certificates.renew(self.machine, RENEWAL_CONFIG, time.time())

    def overdue(self):
        series = json.loads(self.host.path(RENEWAL_CONFIG).read_text())["files"][API.path]
        return renewal_facts.overdue({str(self.host.path(API.path)): series}, time.time())

    @property
    def pem(self):
        return self.host.path(API.path).read_bytes()

    @property
    def days_left(self):
        return int((x509.load_pem_x509_certificate(self.pem).not_valid_after_utc.timestamp() - time.time()) // DAY)


@pytest.fixture
def deployed(inside, tmp_path, monkeypatch):
    return Deployed(inside, Vault(tmp_path / "vault"), monkeypatch)


def test_an_untouched_host_has_a_valid_certificate_until_the_ca_expires(deployed):
    issuer = x509.load_pem_x509_certificate(deployed.vault.ca().encode())
    first = x509.load_pem_x509_certificate(deployed.pem)
    for day in range(0, 3650, 10):
        assert deployed.on_day(day).renew() == []
        held = x509.load_pem_x509_certificate(deployed.pem)
        assert deployed.days_left >= min(120, 3649 - day), day
        assert held.not_valid_before_utc.timestamp() < time.time() - DAY + 60
        assert held.not_valid_after_utc - held.not_valid_before_utc <= dt.timedelta(days=398)
        assert held.not_valid_after_utc <= issuer.not_valid_after_utc
        held.verify_directly_issued_by(issuer)
        assert (held.subject, list(held.extensions)) == (first.subject, list(first.extensions))
        assert held.public_key() == load_pem_private_key(deployed.pem, None).public_key()
    assert deployed.host.calls() == ["systemctl reload proxy.service"] * 13
    assert deployed.host.path(API.path).stat().st_mode & 0o777 == 0o600


def test_a_renewed_certificate_is_no_drift_and_apply_keeps_it(deployed):
    deployed.on_day(274).renew()
    renewed = deployed.pem
    assert deployed.days_left > 380
    assert deployed.plan() == []
    deployed.apply()
    assert deployed.pem == renewed
    wanted = pem_file(deployed.vault, API).as_data()
    wanted["sha256"] = hashlib.sha256(wanted.pop("content").encode()).hexdigest()
    assert deployed.host.here("look", resources=[wanted], checks={}, limit=5)["changes"] == [], "a digest is enough"


def test_apply_leaves_a_host_time_to_renew_and_then_does_it(deployed):
    assert deployed.on_day(280).plan() == []
    assert deployed.overdue() == []
    assert deployed.on_day(282).plan() == ["update file /etc/api.pem", "reload unit proxy.service"]
    assert len(deployed.overdue()) == 1
    assert deployed.days_left == 114
    deployed.apply()
    assert deployed.days_left > 370
    assert deployed.plan() == deployed.overdue() == []


def test_a_new_host_gets_the_certificate_that_is_due(deployed):
    deployed.host.path(API.path).unlink()
    deployed.on_day(1100).apply()
    assert deployed.days_left > 300


def test_a_host_that_was_off_past_its_expiry_renews_before_its_daemons_start(deployed):
    deployed.host.here(
        "units", units=[{"name": PROXY.name, "action": "stop", "reads": [], "reload_reads": []}], timeout=5
    )
    deployed.host.calls()
    assert deployed.on_day(900).renew() == []
    assert deployed.days_left > 120
    assert deployed.host.calls() == []


def test_a_host_whose_clock_was_years_ahead_returns_to_a_valid_certificate(deployed):
    first = deployed.pem
    deployed.on_day(2000).renew()
    deployed.on_day(1).renew()
    assert deployed.pem == first


def test_a_failed_reload_is_reported_and_repeated(deployed, monkeypatch):
    with monkeypatch.context() as broken:
        broken.setattr(unit_actions, "run_action", lambda *_: Result(1, "", "no memory"))
        assert deployed.on_day(400).renew() == ["cannot reload proxy.service: no memory"]
    assert deployed.renew() == deployed.renew() == []
    assert deployed.host.calls() == ["systemctl reload proxy.service"]


def test_renewal_waits_for_an_apply(deployed, monkeypatch):
    monkeypatch.setattr(renew_certificates, "_LOCK_S", 0.01)
    with deployed.machine.lock("write", Channel(None)):
        assert deployed.on_day(400).renew() == []
        assert deployed.days_left < 0
    deployed.renew()
    assert deployed.days_left > 120


def test_a_foreign_certificate_is_left_to_its_drill_and_is_drift(deployed):
    expired = "".join(deployed.vault.expired(API.name, API.addresses))
    deployed.host.put(API.path, expired, 0o600)
    assert deployed.on_day(400).renew() == []
    assert deployed.pem == expired.encode()
    assert len(deployed.overdue()) == 1
    assert "update file /etc/api.pem" in deployed.plan()


def test_a_rotation_replaces_a_renewed_certificate_and_its_key(deployed):
    deployed.on_day(400).renew()
    old = x509.load_pem_x509_certificate(deployed.pem)
    deployed.vault.forget_certificates(["api"])
    deployed.apply()
    deployed.on_day(800).renew()
    new = x509.load_pem_x509_certificate(deployed.pem)
    assert old.public_key() != new.public_key() == load_pem_private_key(deployed.pem, None).public_key()
    assert deployed.days_left > 120


def test_a_new_ca_signs_a_new_series(deployed):
    deployed.on_day(400).renew()
    for phase in ("add", "switch", "retire"):
        authority.rotate(deployed.vault.folder, phase)
        deployed.apply()
    deployed.on_day(800).renew()
    issuer = x509.load_pem_x509_certificate(deployed.vault.ca().encode())
    x509.load_pem_x509_certificate(deployed.pem).verify_directly_issued_by(issuer)
    assert deployed.days_left > 120


def test_an_existing_cloud_keeps_its_certificate_unless_only_a_restart_loads_one(tmp_path):
    vault = Vault(tmp_path)
    old = "".join(vault.certificate(API.name, API.addresses))
    assert pem_file(vault, API).content == old
    lasting = pem_file(vault, replace(API, renewed=False))
    assert type(lasting) is File
    assert lasting.content.endswith(old[old.index("-----BEGIN PRIVATE") :])
    assert lasting == pem_file(vault, replace(API, renewed=False))
    assert vault.certificates()["api"].not_valid_after_utc == vault.certificates()["ca"].not_valid_after_utc


@given(st.none() | st.integers(0, 4), st.floats(-100, 1300), st.floats(0, renewal_rule.OVERDUE), st.floats(0, 200))
def test_the_rule_keeps_its_invariants(held, now, delay, at_least_s):
    chosen = renewal_rule.choose(SERIES, held, now, delay, at_least_s)
    if 0 <= now < SERIES[-1]["until"]:
        assert SERIES[chosen]["from"] <= now < SERIES[chosen]["until"]
    elif held is not None:
        assert chosen == held
    if held is not None and SERIES[held]["from"] <= now:
        assert chosen >= held
    assert renewal_rule.expected(SERIES, renewal_rule.choose(SERIES, held, now), now) >= chosen
