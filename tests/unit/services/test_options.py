"""Validation of the options under `services.NAME`."""

from __future__ import annotations

import pytest
from pydantic import ValidationError

from fournines.services import catalogue

NUMBERS = [
    (service, name)
    for service, each in catalogue().items()
    for name, field in each.options.model_json_schema()["properties"].items()
    if any(kind.get("type") in ("integer", "number") for kind in field.get("anyOf", [field]))
]


@pytest.mark.parametrize(("service", "option"), NUMBERS)
def test_negative_numbers_are_rejected(service: str, option: str) -> None:
    with pytest.raises(ValidationError):
        catalogue()[service].options.model_validate({option: -1})


def test_a_volume_backend_needs_a_driver() -> None:
    options = catalogue()["cinder"].options
    options.model_validate({"backends": {"nfs": {"volume_driver": "cinder.volume.drivers.nfs.NfsDriver"}}})
    with pytest.raises(ValidationError, match=r"nfs.*volume_driver"):
        options.model_validate({"backends": {"nfs": {"nfs_shares_config": "/etc/cinder/nfs"}}})


@pytest.mark.parametrize("service", sorted({service for service, name in NUMBERS if name == "processes"}))
def test_zero_processes_are_rejected(service: str) -> None:
    with pytest.raises(ValidationError):
        catalogue()[service].options.model_validate({"processes": 0})
