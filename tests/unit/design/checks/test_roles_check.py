"""Missing storage and network roles."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import pytest

from fournines.design.checks import Design
from fournines.design.checks.roles import Roles
from fournines.model import load_with_places
from fournines.services import catalogue

STORAGE = ("hosts.sto[1-2]=", "hosts.sto[3-4]=", "hosts.sto[5-6]=", "services.ceph=")
COMPUTE = ("hosts.cmp[1-2]=", "hosts.cmp[3-4]=", "hosts.cmp[5-6]=")
NETWORK = ("hosts.net[1-3]=",)


@pytest.mark.parametrize(
    ("changes", "codes"),
    [
        ((), {}),
        (STORAGE, {"ROLE-STORAGE": "error"}),
        (NETWORK, {"ROLE-NETWORK": "error"}),
        ((*STORAGE, *NETWORK, *COMPUTE), {"ROLE-STORAGE": "warning"}),
        ((*NETWORK, *COMPUTE), {}),
        ((*STORAGE, "services.ceph-osd.strategy=external"), {}),
    ],
)
def test_severity_of_missing_roles(changes: tuple[str, ...], codes: Mapping[str, str]) -> None:
    cloud, _ = load_with_places(Path(__file__).parents[3] / "support/good.yaml", catalogue(), changes)
    assert {found.code: found.severity for found in Roles().check(Design(cloud))} == codes
