"""A check that is late is asked again; a step that is late ends the build."""

from __future__ import annotations

from pathlib import Path

from fournines.cli.clouds import load
from fournines.model.steps import Command
from fournines.services import catalogue
from fournines.state import Vault


def test_no_step_has_as_little_time_as_a_check(tmp_path: Path) -> None:
    cloud, vault, check = load("lab"), Vault(tmp_path), Command(awaits="", argv=())
    services = [catalogue()[name] for name in cloud.services if name in catalogue()]
    steps = [step for each in services for step in (*each.steps(cloud, vault), *each.last_steps(cloud, vault))]
    assert "create the nova database" in {step.name for step in steps}
    hurried = [
        step.name
        for step in steps
        for command in (step.run, *((step.keep.key, step.keep.save, step.keep.load) if step.keep else ()))
        if command.timeout <= check.timeout
    ]
    assert not hurried
