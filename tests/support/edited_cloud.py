"""good.yaml with `--set` overrides."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from fournines.errors import SpecError
from fournines.model import Cloud
from fournines.model.resolve import load_with_places
from fournines.services import catalogue

GOOD = Path(__file__).with_name("good.yaml")


def edited(*changes: str, file: Path = GOOD) -> Cloud:
    return load_with_places(file, catalogue(), changes)[0]


def refused(*changes: str, file: Path = GOOD) -> SpecError:
    with pytest.raises(SpecError) as caught:
        edited(*changes, file=file)
    return caught.value


def with_compute(cloud: Cloud, **hosts: dict) -> Cloud:
    """The cloud with these hosts' own options of nova-compute."""
    placement = replace(cloud.services["nova-compute"], host_options=hosts)
    return replace(cloud, services={**cloud.services, "nova-compute": placement})
