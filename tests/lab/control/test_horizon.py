"""Horizon in a browser."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Generator
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from horizon_support import as_admin, browser, loads, log_in
from playwright.sync_api import Response, expect
from running_lab import RunningLab

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def request_counts(lab: RunningLab) -> dict[str, int]:
    """Controller -> the number of Horizon requests that it received through the VIP."""
    holder = lab.vip_holder()
    usual, prompt = lab.servers(holder, "horizon"), lab.servers(holder, "horizon-prompt")
    return {
        name: sum(int(each["stot"]) for each in (row, prompt[name], prompt[f"{name}-late"]))
        for name, row in usual.items()
    }


@pytest.fixture
def customer(sdk: Any) -> Generator[str]:
    """A domain with a project and a member. One text is the name of all three, and the password."""
    name, identity = f"customer-{uuid4().hex[:8]}", sdk.identity
    domain = identity.create_domain(name=name)
    try:
        project = identity.create_project(name=name, domain_id=domain.id)
        user = identity.create_user(name=name, password=name, domain_id=domain.id)
        identity.assign_project_role_to_user(project, user, identity.find_role("member"))
        yield name
    finally:
        identity.update_domain(domain, is_enabled=False)
        identity.delete_domain(domain)


def test_a_user_of_another_domain_logs_in(lab: RunningLab, customer: str, tmp_path: Path):
    url = f"https://{lab.cloud.vip}"
    with browser(tmp_path, lab.state.vault().ca_file) as page:
        page.goto(f"{url}/auth/login/")
        expect(page.locator("#id_domain")).to_have_value("Default")
        log_in(page, f"{url}/auth/login/?next=/project/api_access/", customer, user=customer, domain=customer)
        expect(page.locator(".context-domain")).to_contain_text(customer)
        expect(page.locator("#sidebar a[href^='/admin/']")).to_have_count(0)


def test_an_empty_domain_means_the_default(lab: RunningLab, tmp_path: Path):
    vault, url = lab.state.vault(), f"https://{lab.cloud.vip}"
    with browser(tmp_path, vault.ca_file) as page:
        log_in(page, f"{url}/auth/login/?next=/identity/users/", vault.password("admin"), domain="")
        expect(page.locator(".context-domain")).to_contain_text("Default")
        expect(page.locator("#users__action_create")).to_be_visible()


def test_backups_are_listed(lab: RunningLab, tmp_path: Path):
    with as_admin(lab, tmp_path, "/project/backups/") as page:
        expect(page.locator("table#volume_backups")).to_be_visible()
        expect(page.locator(".alert-danger")).to_have_count(0)


def test_an_image_goes_from_the_browser_straight_to_glance(lab: RunningLab, sdk: Any, tmp_path: Path):
    name, data = f"upload-{uuid4().hex[:8]}", os.urandom(8 << 20)
    (tmp_path / "disk.raw").write_bytes(data)
    try:
        with as_admin(lab, tmp_path, "/project/images") as page:
            page.get_by_role("button", name="Create Image").click()
            page.fill("#imageForm-name", name)
            with page.expect_file_chooser() as chooser:
                page.locator(".modal [ngf-select]").click()
            chooser.value.set_files(tmp_path / "disk.raw")
            page.select_option("#imageForm-format", label="Raw")
            with page.expect_response(lambda each: each.request.method == "PUT" and each.url.endswith("/file")) as put:
                page.locator(".modal-footer button.finish").click()
            assert put.value.url.startswith(lab.cloud.public_url("glance"))
            assert put.value.status == 204
            expect(page.locator(".alert-success")).to_contain_text(name)
        image = sdk.image.find_image(name)
        assert (image.status, image.hash_value) == ("active", hashlib.sha512(data).hexdigest())
    finally:
        if image := sdk.image.find_image(name):
            sdk.image.delete_image(image)


def test_the_object_store_takes_a_small_file_and_explains_its_limit(lab: RunningLab, sdk: Any, tmp_path: Path):
    name, store = f"upload-{uuid4().hex[:8]}", sdk.object_store
    (tmp_path / "small").write_bytes(b"content")
    with (tmp_path / "large").open("wb") as sparse:
        sparse.truncate(1 << 30)
    try:
        with as_admin(lab, tmp_path, "/project/containers/") as page:
            # The form needs the gateway's storage policies, which the page fetches.
            page.wait_for_load_state("networkidle")
            page.locator("button[ng-click='cc.createContainer()']").click()
            page.fill(".modal input[name=name]", name)
            page.get_by_role("button", name="Submit").click()
            page.locator(".hz-container-title", has_text=name).click()
            page.locator("button:has(.fa-upload)").click()
            upload = page.get_by_role("button", name="Upload File")

            page.set_input_files("#id_object_file", tmp_path / "large")
            expect(page.locator("#object-too-large")).to_contain_text("1 GiB")
            expect(upload).to_be_disabled()

            page.set_input_files("#id_object_file", tmp_path / "small")
            expect(page.locator("#object-too-large")).to_have_count(0)
            upload.click()
            expect(page.locator("td", has_text="small")).to_be_visible()
        assert store.download_object("small", container=name) == b"content"
    finally:
        store.delete_object("small", container=name)
        store.delete_container(name)


def test_the_overview_renders_and_the_session_survives_a_controller_failure(lab: RunningLab, tmp_path: Path):
    vault = lab.state.vault()
    url = f"https://{lab.cloud.vip}"
    with browser(tmp_path, vault.ca_file) as page:
        responses: list[Response] = []
        page.on("response", lambda response: responses.append(response))
        before = request_counts(lab)

        plain = page.goto(url.replace("https", "http") + "/auth/login/")
        assert plain is not None
        assert plain.url == f"{url}/auth/login/", "HTTP must redirect to HTTPS"
        log_in(page, url, vault.password("admin"))
        assert loads(page, f"{url}/project/", timeout=180)
        expect(page.get_by_role("heading", name="Overview").first).to_be_visible()
        expect(page.get_by_text("Limit Summary")).to_be_visible()
        expect(page.get_by_text("Instances", exact=True).first).to_be_visible()
        expect(page.locator(".alert-danger")).to_have_count(0)
        assert [(response.status, response.url) for response in responses if response.status >= 400] == []
        rules = "Array.from(document.styleSheets).reduce((sum, sheet) => sum + sheet.cssRules.length, 0)"
        assert page.evaluate(rules) > 1000, "the style sheets did not load"
        cookies = {cookie.get("name"): cookie for cookie in page.context.cookies()}
        assert cookies["sessionid"].get("secure") is cookies["sessionid"].get("httpOnly") is True
        assert cookies["csrftoken"].get("secure") is True

        artefacts = lab.state.folder / "artefacts"
        artefacts.mkdir(exist_ok=True)
        page.screenshot(path=artefacts / "horizon-overview.png", full_page=True)

        after = request_counts(lab)
        victims = [name for name in after if after[name] > before[name]]
        assert len(victims) == 1, "one browser's requests must stick to one controller"
        lab.power(victims[0]).power_off()
        assert loads(page, f"{url}/project/", timeout=240), "the session did not survive the failover"
        assert lab.power(victims[0]).power() == "off"
        expect(page.get_by_text("Limit Summary")).to_be_visible()
