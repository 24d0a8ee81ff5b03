"""The panels that Horizon's plugins add."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from horizon_support import as_admin, loads
from playwright.sync_api import expect
from running_lab import RunningLab

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def test_heats_panels_show_what_heat_reports(lab: RunningLab, tmp_path: Path):
    with as_admin(lab, tmp_path, "/project/stacks/") as page:
        expect(page.locator("#stacks__action_launch")).to_be_visible()
        expect(page.locator(".alert-danger")).to_have_count(0)
        assert loads(page, f"https://{lab.cloud.vip}/project/resource_types/", timeout=180)
        expect(page.get_by_role("link", name="OS::Heat::RandomString")).to_be_visible()
