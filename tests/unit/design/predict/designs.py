"""The clouds that the prediction tests use, with optional overrides."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from pathlib import Path

from fournines.design.predict.analysis import Analysis, analyse
from fournines.design.predict.prediction import Prediction
from fournines.model import Cloud
from fournines.model.resolve import load_with_places
from fournines.services import catalogue

REPOSITORY = Path(__file__).parents[4]
FILES = {
    "lab": REPOSITORY / "clouds/lab.yaml",
    "small": REPOSITORY / "clouds/small.yaml",
    "large": REPOSITORY / "clouds/large.yaml",
    "metal": REPOSITORY / "clouds/metal-example.yaml",
    "pair": REPOSITORY / "clouds/pair.yaml",
    "good": REPOSITORY / "tests/support/good.yaml",
}

OWN = ("rates.site.counted=false", "rates.operator.counted=false")
"""Overrides that leave only the cloud's own share."""


@cache
def cloud(name: str, *changes: str) -> Cloud:
    """The named cloud, with overrides in the form of `--set`."""
    return load_with_places(FILES[name], catalogue(), changes)[0]


def changed(file: Path, text: str, changes: Sequence[str] = ()) -> Cloud:
    """Write `text` to `file` and load it as a cloud."""
    file.write_text(text)
    return load_with_places(file, catalogue(), changes)[0]


def analysed(service: str, name: str, *changes: str) -> Analysis:
    """The analysis of one service of the named cloud."""
    return next(each for each in analyse(cloud(name, *changes)) if each.visible.name == service)


def predicted(service: str, name: str, *changes: str, years: int = 1000, seed: int = 0) -> Prediction:
    """The prediction, including failovers, for one service of the named cloud."""
    return Prediction(analysed(service, name, *changes), cloud(name, *changes), years, seed)
