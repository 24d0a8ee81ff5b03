"""The texts of `nines explain` about budgets: the overview, a fault class, or a kind of request."""

from __future__ import annotations

import textwrap

from fournines.model.budgets import CLASSES, COLUMNS, NAMES, budget, in_force, label, letter_of
from fournines.model.cloud import Cloud
from fournines.model.columns import COLUMN_DESCRIPTIONS, Column, Letter

_VERDICTS = {
    "met": "The outage's upper bound and the probe's deadline are both within the budget.",
    "missed": "The outage's lower bound exceeds the budget, or the budget is 0 s and a request failed. With "
    "--fail-over-budget, nines drill and nines prove then exit 1.",
    "inconclusive": "The samples show neither: requests were too far apart or too slow, or their deadline is longer "
    "than the budget. Try --focus SERVICE. A budget of 0 s can be missed, but never shown to be met.",
}
TOPICS = ("budgets", "budget", *_VERDICTS, *NAMES.values(), *COLUMNS)


def is_topic(word: str) -> bool:
    return word.lower() in TOPICS or letter_of(word) is not None


def explanation(word: str, cloud: Cloud, width: int) -> str:
    """The text about a topic, with this cloud's budgets."""

    def fill(text: str, head: str = "") -> str:
        return textwrap.fill(
            text, width, initial_indent=head, subsequent_indent=" " * len(head), break_on_hyphens=False
        )

    def cell(letter: Letter, column: Column) -> str:
        seconds = budget([letter], [column], in_force(cloud))
        text = "unlimited" if seconds is None else f"{seconds:g} s"
        return f"{text:>9}{'*' if column in cloud.budgets.get(letter, {}) else ' '} "

    letter = letter_of(word)
    columns: dict[str, Column] = {each: each for each in COLUMNS}
    column = columns.get(word.lower())
    heading = f"Budgets of the cloud {cloud.name} (* set in its file):"
    if letter:
        rows = [fill(COLUMN_DESCRIPTIONS[each], f"  {each:<10}{cell(letter, each)}") for each in COLUMNS]
        parts = [fill(f"{label(letter)}: {CLASSES[letter]}"), "\n".join([heading, *rows])]
    elif column:
        rows = [f"  {label(each):<26}{cell(each, column)}".rstrip() for each in CLASSES]
        parts = [fill(f"{column}: {COLUMN_DESCRIPTIONS[column]}"), "\n".join([heading, *rows])]
    else:
        parts = [
            fill(
                "A budget is the longest outage that a client may see, for one class of fault and one kind of request. "
                "It applies again at fail-back. A drill gives each probe one of three verdicts:"
            ),
            "\n".join(fill(text, f"  {verdict:<14}") for verdict, text in _VERDICTS.items()),
            "Fault classes (nines explain NAME shows the budgets):",
            "\n".join(fill(text, f"  {label(each):<26}") for each, text in CLASSES.items()),
        ]
    if letter != "-":
        example = f"budgets:\n  {NAMES[letter or 'D']}: {{{column or 'token'}: 10}}"
        parts += ["To set a budget, in seconds, add to the cloud file:", example]
    return "\n\n".join(parts)
