"""Steps need longer timeouts than checks: a check that times out is retried, but a step fails the deployment."""

from __future__ import annotations

from pathlib import Path

from fournines.cli.clouds import load
from fournines.model.steps import Command
from fournines.services import catalogue
from fournines.state import Vault


def test_steps_have_longer_timeouts_than_checks(tmp_path: Path) -> None:
    cloud, vault, check = load("lab"), Vault(tmp_path), Command(awaits="", argv=())
    services = [catalogue()[name] for name in cloud.services if name in catalogue()]
    steps = [step for each in services for step in (*each.steps(cloud, vault), *each.last_steps(cloud, vault))]
    assert "create the nova database" in {step.name for step in steps}
    too_short = [
        step.name
        for step in steps
        for command in (step.run, *((step.keep.key, step.keep.save, step.keep.load) if step.keep else ()))
        if command.timeout <= check.timeout
    ]
    assert not too_short
