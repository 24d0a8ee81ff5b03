"""Budgets in the cloud file, and `nines explain` about them."""

from pathlib import Path

import pytest

from fournines.model import load
from fournines.model.budgets import budget
from fournines.services import catalogue


@pytest.fixture
def file_with(tmp_path):
    def write(budgets):
        file = tmp_path / "own.yaml"
        file.write_text(f"{(Path(__file__).parents[3] / 'clouds/lab.yaml').read_text()}\nbudgets:\n  {budgets}\n")
        return file

    return write


def test_own_budgets_replace_only_their_defaults(file_with):
    text = "controller-loss: {token: 2.5, read: 0}\n  quorum-or-data-loss: {s3: 600}\n  osd-loss:"
    own = load(file_with(text), catalogue()).budgets
    assert [budget("D", [column], own) for column in ("token", "read", "write")] == [2.5, 0, 15]
    assert [budget("X", [column], own) for column in ("s3", "token")] == [600, None]
    assert budget("O", ["volume-io"], own) == 3


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("controler-loss: {token: 1}", "controller-loss?"),
        ("D: {token: 1}", "unknown fault class"),
        ("osd-loss: {volumeio: 1}", "volume-io?"),
        ("osd-loss: {s3: -1}", "budgets.osd-loss.s3"),
        ("osd-loss: {s3: 3s}", "a number"),
        ("osd-loss: 3", "a mapping"),
    ],
)
def test_a_bad_budget_is_located(nines, file_with, text, hint):
    result = nines("check", str(file_with(text)))
    assert result.code > 1
    assert "own.yaml:" in result.err
    assert hint in " ".join(result.err.split())


@pytest.mark.parametrize(
    ("topic", "shown"),
    [
        ("d", "token 2.5 s*"),
        ("Controller-Loss", "read 15 s API"),
        ("token", "controller-loss (D) 2.5 s*"),
        ("budgets", "osd-loss (O) loss of one OSD"),
        ("inconclusive", "--focus"),
    ],
)
def test_explain_shows_the_clouds_budgets(nines, file_with, topic, shown):
    result = nines("explain", topic, "--cloud", str(file_with("controller-loss: {token: 2.5}")))
    assert result.code == 0
    assert shown in " ".join(result.out.split())
    assert max(map(len, result.out.splitlines())) <= 80
