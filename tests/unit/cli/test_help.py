import pkgutil
import re

from fournines.cli import verbs
from fournines.cli.help import TASKS


def test_every_verb_is_listed_once_under_a_task_with_its_whole_summary(nines):
    groups = dict(re.findall(r"^(\w+):\n((?:  .*\n)+)", nines("--help").out, re.M))
    assert list(groups) == ["Options", *TASKS]
    rows = [line for task in TASKS for line in groups[task].splitlines()]
    assert sorted(row.split()[0] for row in rows) == [each.name for each in pkgutil.iter_modules(verbs.__path__)]
    assert [row for row in rows if row.endswith("...") or len(row) > 80] == []
    assert "restore" in groups["Recover"]
