from pathlib import Path

import pytest
from edited_cloud import edited

from fournines.cli.verbs.apply import apply
from fournines.design.checks import Design
from fournines.design.checks.exposure import Exposure
from fournines.errors import NinesError

CLOUDS = Path(__file__).parents[4] / "clouds"
STARTER = CLOUDS / "metal-example.yaml"
SERVERS = {
    "galera": "services.galera={strategy: external, address: db.example.net, user: dba, password_file: /p%s}",
    "rabbitmq": "services.rabbitmq={strategy: external, addresses: [mq.example.net], user: u, password_file: /p%s}",
    "keystone": "services.keystone.domains={corp: {ldap: {url: 'ldap://ldap.example.net', suffix: dc=net%s}}}",
}


def found(*changes, file=STARTER):
    return [(it.code, it.severity, it.subject) for it in Exposure().check(Design(edited(*changes, file=file)))]


@pytest.mark.parametrize("name", ["metal-example", "community", "hardware-lab", "hosting", "medium", "research"])
def test_no_example_with_a_public_name_exposes_anything(name):
    assert found(file=CLOUDS / f"{name}.yaml") == []


@pytest.mark.parametrize("service", SERVERS)
def test_a_server_without_a_ca_is_an_error(service):
    assert found(SERVERS[service] % "") == [("PASSWORD-IN-CLEAR", "error", service)]
    assert found(SERVERS[service] % ", ca_file: /ca.pem") == []


@pytest.mark.parametrize(("url", "errors"), [("http://u:p@a.net", 1), ("https://u:p@a.net", 0), ("http://a.net", 0)])
def test_a_webhooks_password_needs_tls(url, errors):
    assert len(found(f"services.monitoring={{receivers: {{pager: {{webhook: {{url: '{url}'}}}}}}}}")) == errors


def test_a_public_name_needs_a_public_vip():
    assert found("networks.public={cidr: 198.51.100.0/28}") == [("PUBLIC-ON-MANAGEMENT", "error", "management")]
    assert found("public={name: cloud.example.net}", file=CLOUDS / "lab.yaml") == []


def test_logging_in_through_the_external_network_is_reported_unless_the_sources_are_limited():
    through = "hosts.ctl1.ssh={address: 203.0.113.11}"
    assert found(through, "provider.sources=[]") == [("SSH-EXPOSED", "warning", "sshd")]
    assert found(through) == []


@pytest.mark.parametrize("accepted", [False, True])
def test_apply_sends_no_password_in_clear_unless_the_file_accepts_that(tmp_path, monkeypatch, accepted):
    def lock(*_):
        raise NinesError("went on", code="CLOUD-LOCKED")

    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    monkeypatch.setattr("fournines.deploy.lock.cloud_lock", lock)
    text = (CLOUDS / "lab.yaml").read_text()
    text += "services: {keystone: {domains: {corp: {ldap: {url: 'ldap://ldap.example.net', suffix: dc=net}}}}}\n"
    text += "accept: {PASSWORD-IN-CLEAR: the link has IPsec}\n" if accepted else ""
    (tmp_path / "lab.yaml").write_text(text)
    with pytest.raises(NinesError) as caught:
        apply(str(tmp_path / "lab.yaml"))
    assert caught.value.code == ("CLOUD-LOCKED" if accepted else "DESIGN-REJECTED")
