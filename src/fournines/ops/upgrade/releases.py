"""OpenStack's releases, and the upgrade paths that upstream supports. Pure."""

from __future__ import annotations

from fournines.deploy.preflight import upstream_release
from fournines.model.protocols import Upgradable
from fournines.services import catalogue

MAJORS_2025_1 = {name: up.major for name, it in catalogue().items() if (up := Upgradable.of(it).upgrade) and up.major}
"""Each release adds one. Horizon's versions do not follow the releases, and it has neither RPC nor data migrations."""


def major(version: str) -> str:
    return upstream_release(version).partition(".")[0]


def project_of(package: str) -> str | None:
    """The project whose version the package has: `nova` for nova-api and python3-nova, but not python3-novaclient."""
    name = package.removeprefix("python3-") if package.startswith("python3-") else package.partition("-")[0]
    return name if name in MAJORS_2025_1 else None


def release(project: str, version: str) -> int:
    """The number of releases since 2025.1."""
    return int(major(version)) - MAJORS_2025_1[project]


def release_name(number: int) -> str:
    return f"{2025 + number // 2}.{number % 2 + 1}"


def reachable(installed: int) -> range:
    """The releases that one upgrade may lead to: never an earlier one, and never past a SLURP release (YEAR.1)."""
    return range(installed, installed + 3 - installed % 2)
