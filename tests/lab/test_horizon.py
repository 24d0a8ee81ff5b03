"""Horizon in Debian's Chromium, with the cloud's CA added to its trust store."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Error, Page, Response, expect, sync_playwright
from running_lab import RunningLab

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

FLAGS = (
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
)
"""Chromium runs as root in a container, and must contact only the cloud."""


@contextmanager
def browser(home: Path, ca: Path) -> Generator[Page]:
    """A page in a fresh browser profile."""
    trust = home / ".pki/nssdb"
    trust.mkdir(parents=True)
    for args in (("-N", "--empty-password"), ("-A", "-n", "cloud", "-t", "C,,", "-i", str(ca))):
        subprocess.run(["certutil", "-d", f"sql:{trust}", *args], check=True, timeout=60)
    with sync_playwright() as playwright:
        context = playwright.chromium.launch_persistent_context(
            home / "profile",
            executable_path="/usr/bin/chromium",
            args=FLAGS,
            env={**os.environ, "HOME": str(home)},
            viewport={"width": 1280, "height": 900},
        )
        # Long enough for two shared cores.
        context.set_default_timeout(90_000)
        try:
            yield context.pages[0]
        finally:
            context.close()


def request_counts(lab: RunningLab) -> dict[str, int]:
    """Controller -> the number of Horizon requests that it received through the VIP."""
    holder = lab.vip_holder()
    usual, prompt = lab.servers(holder, "horizon"), lab.servers(holder, "horizon-prompt")
    return {
        name: sum(int(each["stot"]) for each in (row, prompt[name], prompt[f"{name}-late"]))
        for name, row in usual.items()
    }


def log_in(page: Page, url: str, password: str) -> None:
    page.goto(url)
    page.fill("#id_username", "admin")
    page.fill("#id_password", password)
    page.click("#loginBtn")
    page.wait_for_url(lambda address: "/auth/login" not in address)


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


def loads(page: Page, url: str, timeout: float) -> bool:
    """Retry until the page loads. False if it is the login form, or after `timeout` seconds.

    Chromium aborts a load when this machine's network links change, which any other lab can cause.
    """
    end = time.monotonic() + timeout
    while time.monotonic() < end:
        try:
            response = page.goto(url, timeout=60_000)
        except Error:
            time.sleep(1)
            continue
        if response is not None and response.ok:
            return "/auth/login" not in page.url
        time.sleep(1)
    return False
