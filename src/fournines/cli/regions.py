"""The other regions of the cloud on the command line."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from fournines.cli import clouds
from fournines.errors import SpecError
from fournines.model import Cloud, find_cloud, regions
from fournines.state import State


def files(cloud: Cloud, given: str | None) -> list[Path]:
    """The files of the cloud's `peers`. Raises SpecError."""
    found: list[Path] = []
    for name in regions.peers(cloud):
        if (file := regions.file_of(name, find_cloud(given))) is None:
            message = f"there is no {name}.yaml beside {find_cloud(given)}"
            raise SpecError(message, "put that region's cloud file there", code="FILE-BAD-REGION")
        found.append(file)
    return found


def dependent_labs(given: str | None) -> list[str]:
    """The files of the labs that use the Keystone which this lab runs or declares. If a file is invalid, those of
    their last apply."""
    for source in (given, str(State(clouds.name(given)).cloud_file)):
        with suppress(SpecError):
            cloud = clouds.load(source)
            named = [str(file) for file in files(cloud, source)] if not cloud.profile.operator_hosts else []
            return named if cloud.regions or not cloud.joined else []
    return []
