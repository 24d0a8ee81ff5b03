"""clouds/regions.yaml: one login and one dashboard, each region in turn without power, and drills of both."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from ipaddress import IPv4Address

import pytest
from drill_support import conclusive_drill, failed_audits
from everyday_support import connect
from guest_responses import Responses
from horizon_support import browser, log_in
from playwright.sync_api import expect
from regions_support import dark, dependent
from running_lab import RunningLab, error_codes, with_services, write_edited

from fournines.clients.demo.ask import ask
from fournines.model.names import DEMO

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


@pytest.fixture
def two(built_lab):
    return dependent(built_lab)


def users(sdk):
    return {user.name for user in sdk.identity.users()}


def test_both_regions_have_converged_with_their_own_service_users(lab, two, sdk):
    assert {"nova", "nova@RegionTwo", "radosgw@RegionTwo"} <= users(sdk)
    assert "keystone" not in two.on("d1", "mariadb", "-NBe", "SHOW DATABASES")
    assert [each.json("apply")["changed"] for each in (lab, two)] == [False, False]


def test_a_customer_has_one_login_for_both_regions(lab, two):
    assert error_codes(two.nines("project", "add", "early", exits=(1,)).stderr) == {"PROJECT-CREATE-FAILED"}
    files = [each.json("project", "add", "acme")["clouds_yaml"] for each in (lab, two)]
    with closing(connect(files[0], "acme")) as first, closing(connect(files[1], "acme")) as second:
        assert first.current_project_id == second.current_project_id
        assert [bool(each.network.find_network("acme")) for each in (first, second)] == [False, True]


def test_both_regions_verify_at_once(lab, two):
    with ThreadPoolExecutor() as pool:
        assert [done.returncode for done in pool.map(lambda each: each.nines("verify"), (lab, two))] == [0, 0]


def test_horizon_shows_the_other_regions_guest(lab, tmp_path):
    url, vault = f"https://{lab.cloud.vip}", lab.state.vault()
    with browser(tmp_path, vault.ca_file) as page:
        log_in(page, url, vault.password("admin"))
        page.goto(f"{url}/project/instances/")
        expect(page.locator("#instances")).to_contain_text("No items")
        page.goto(f"{url}/auth/switch_services_region/RegionTwo/?next=/project/instances/")
        expect(page.locator("#instances")).to_contain_text(DEMO)
        page.screenshot(path=tmp_path / "instances.png")


def test_a_built_region_keeps_its_name(lab, two, tmp_path):
    for each in (lab, two):
        file = write_edited(each.file.read_text(), tmp_path / each.file.name, ("RegionTwo", "West"))
    assert "was built as the region RegionTwo" in two.nines("plan", file=file, exits=(1,)).stderr


def test_guests_run_while_the_identity_region_is_dark(lab, two):
    address = IPv4Address(two.json("demo")["address"])
    boot, responses = ask(address, timeout=30).boot_id, Responses(address)
    with responses.recording(), dark(lab):
        services = two.json("status", exits=(1,))["hosts"]["d1"]["services"]
        assert (services["keystone"]["ok"], services["galera"]["ok"]) == (False, True)
    assert responses.longest_gap < 10
    assert ask(address, timeout=30).boot_id == boot
    two.wait_healthy()
    two.nines("verify", "--within", "300")


def test_the_identity_region_works_while_the_other_is_dark(lab, two):
    with dark(two):
        lab.nines("verify")
        assert not lab.json("apply")["changed"]
    two.nines("demo")


@pytest.mark.parametrize("target", ["nova-api:d1", "radosgw:d1"])
def test_no_audit_fails_in_the_dependent_region(two, target):
    assert failed_audits(conclusive_drill(two, "kill", "--target", target)) == []


def test_a_rotation_replaces_only_the_regions_own_users(lab, two, sdk):
    (file := two.file.with_name("with-heat.yaml")).write_text(with_services(two.file.read_text(), "  heat: {}\n"))
    two = RunningLab(file)
    two.nines("apply", timeout=1500)
    # With one controller, each restart fails requests.
    two.nines("secrets", "rotate", "keystone", "--tolerate", "10000", timeout=1500)
    renamed, found = two.state.vault().generations("keystone").name, users(sdk)
    assert {"nova", "heat@RegionTwo", renamed("nova@RegionTwo"), renamed("heat_domain_admin@RegionTwo")} <= found
    assert not {"nova@RegionTwo", "heat_domain_admin@RegionTwo"} & found
    lab.nines("verify")
