"""A sound design on real hosts, and helpers to modify it and run the checks."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from fournines.design import checks
from fournines.design.checks import Design, Finding, run
from fournines.model import load
from fournines.model.timers import Timers
from fournines.services import catalogue


@pytest.fixture(scope="session")
def good() -> str:
    """The text of good.yaml."""
    return (Path(__file__).parents[3] / "support/good.yaml").read_text()


Findings = Callable[..., Sequence[Finding]]


@pytest.fixture
def findings(tmp_path: Path) -> Findings:
    """`findings(text, "CODE", timers)`: the findings for that cloud file, optionally of one code only."""

    def check(text: str, code: str = "", timers: Timers | None = None) -> Sequence[Finding]:
        file = tmp_path / "cloud.yaml"
        file.write_text(text)
        cloud = load(file, catalogue())
        design = Design(replace(cloud, own_timers=timers) if timers else cloud)
        with pytest.MonkeyPatch.context() as patch:
            # The other families cannot report the code, and predicting the SLO is slow.
            wanted = {name: it for name, it in checks.catalogue().items() if code in {each.code for each in it.codes}}
            if wanted:
                checks.codes()
                patch.setattr(checks, "catalogue", lambda: wanted)
            return [each for each in run(design) if code in ("", each.code)]

    return check


@pytest.fixture
def modified(good: str) -> Callable[..., str]:
    """`modified(("old", "new"), ...)`: good.yaml with these replacements. Each old text must occur."""

    def change(*pairs: tuple[str, str]) -> str:
        text = good
        for old, new in pairs:
            assert old in text, old
            text = text.replace(old, new)
        return text

    return change
