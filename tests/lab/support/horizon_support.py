"""Debian's Chromium, with the cloud's CA added to its trust store, and the steps that Horizon's tests share."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from playwright.sync_api import Error, Page, expect, sync_playwright
from running_lab import RunningLab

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
def browser(home: Path, *cas: Path) -> Generator[Page]:
    """A page in a fresh browser profile."""
    trust = home / ".pki/nssdb"
    trust.mkdir(parents=True)
    added = (("-A", "-n", f"ca-{number}", "-t", "C,,", "-i", str(ca)) for number, ca in enumerate(cas))
    for args in (("-N", "--empty-password"), *added):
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
        expect.set_options(timeout=90_000)
        try:
            yield context.pages[0]
        finally:
            context.close()


def log_in(page: Page, url: str, password: str, user: str = "admin", domain: str | None = None) -> None:
    """Without a domain, the field keeps its initial value."""
    page.goto(url)
    page.fill("#id_username", user)
    page.fill("#id_password", password)
    if domain is not None:
        page.fill("#id_domain", domain)
    page.click("#loginBtn")
    page.wait_for_url(lambda address: "/auth/login" not in address)


@contextmanager
def as_admin(lab: RunningLab, home: Path, path: str) -> Generator[Page]:
    """The page at that path, as the administrator sees it."""
    vault, url = lab.state.vault(), f"https://{lab.cloud.vip}"
    with browser(home, vault.ca_file) as page:
        log_in(page, f"{url}/auth/login/?next={path}", vault.password("admin"))
        assert loads(page, url + path, timeout=180)
        yield page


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
