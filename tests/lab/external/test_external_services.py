"""A cloud on an external database and broker is built, inspected and drilled."""

from __future__ import annotations

import ssl
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path

import pytest
from external_site import ExternalLab
from running_lab import error_codes, status_lines

from fournines.clients.probes import catalogue
from fournines.drills import rows

pytestmark = pytest.mark.lab


@pytest.fixture
def site(external_lab: ExternalLab) -> ExternalLab:
    return external_lab


def test_the_guest_runs_on_the_external_servers(site: ExternalLab) -> None:
    assert int(site.servers.sql("SELECT count(*) FROM nova.instances WHERE vm_state = 'active'")) >= 1
    assert {"keystone", "nova", "neutron"} <= {
        *site.servers.sql("SELECT user FROM information_schema.processlist").split()
    }
    states = site.on("c1", "systemctl", "show", "-P", "ActiveState", "mariadb", "rabbitmq-server")
    assert states.split() == ["inactive", "inactive"]
    assert site.json("plan")["empty"]


def test_the_public_vip_is_on_the_external_networks_bridge(site: ExternalLab) -> None:
    (vip,) = site.cloud.public_vips
    assert "br-external" in site.on("c1", "ip", "-o", "address", "show", "to", str(vip.address)).split()
    context = ssl.create_default_context(cafile=site.state.vault().ca_file)
    with closing(HTTPSConnection(str(vip.address), 5000, timeout=30, context=context)) as client:
        client.request("GET", "/v3")
        assert str(vip.address) in client.getresponse().read().decode()


def test_status_checks_them_from_their_clients(site: ExternalLab) -> None:
    status = site.wait_healthy(100)
    assert status["hosts"]["c1"]["services"]["galera"]["ok"] is True
    assert status["hosts"]["g1"]["services"]["rabbitmq"]["ok"] is True
    assert not {"galera", "rabbitmq"} & status["quorum"].keys()


def test_a_read_only_database_is_reported_and_blocks_changes(site: ExternalLab) -> None:
    site.servers.sql("SET GLOBAL read_only = ON")
    try:
        status, refused = site.json("status", exits=(1,)), site.nines("apply", exits=(1, 2))
    finally:
        site.servers.sql("SET GLOBAL read_only = OFF")
    assert any("galera" in line for line in status_lines(status, "SERVICE-UNHEALTHY"))
    assert error_codes(refused.stderr) == {"PREFLIGHT-BLOCKED"}
    site.wait_healthy(100)


@pytest.mark.parametrize("line", [0, 1], ids=["galera", "rabbitmq"])
def test_switching_to_own_servers_is_refused(site: ExternalLab, tmp_path: Path, line: int) -> None:
    own = site.edited_file(tmp_path, (site.servers.services.splitlines(keepends=True)[line], ""))
    assert error_codes(site.nines("apply", file=own, exits=(1, 2)).stderr) == {"PREFLIGHT-BLOCKED"}
    assert site.json("plan")["empty"]


def test_a_drill_audits_what_it_can_see_and_cleans_up(site: ExternalLab) -> None:
    report = site.json("drill", "kill", "--target", "nova-scheduler", exits=(0, 1))
    verdicts = {audit["name"]: audit["verdict"] for audit in report["audits"]}
    assert verdicts["acknowledged-writes"] == "ok"
    assert {verdicts[name] for name in ("tables-equal", "one-primary-component", "quorum-queues-whole")} == {"unknown"}
    assert not any(rows.ids(site.fleet["c1"], catalogue().values()).values())
