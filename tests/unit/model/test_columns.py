"""Every row and column of the budget table has a description for the generated reference."""

from typing import get_args

from fournines.model.budgets import CLASSES, COLUMNS
from fournines.model.columns import COLUMN_DESCRIPTIONS, Letter


def test_every_class_and_column_is_described():
    assert tuple(CLASSES) == get_args(Letter)
    assert tuple(COLUMN_DESCRIPTIONS) == COLUMNS
    assert all([*CLASSES.values(), *COLUMN_DESCRIPTIONS.values()])
