"""`nines --help`: the verbs grouped by task, as in the manual."""

from __future__ import annotations

from typing import Any

from typer.core import TyperGroup

TASKS = ("Plan", "Deploy", "Serve", "Operate", "Recover", "Prove")
DEFAULT_TASK = "Operate"


class ByTask(TyperGroup):
    """Typer shows `rich_help_panel` only in its boxed help, which is not plain text."""

    def format_commands(self, ctx: Any, formatter: Any) -> None:
        width = max(map(len, self.commands))
        rows: dict[str, list[tuple[str, str]]] = {task: [] for task in TASKS}
        for name, command in self.commands.items():
            row = name.ljust(width), command.get_short_help_str(formatter.width - width - 6)
            rows.setdefault(getattr(command, "rich_help_panel", DEFAULT_TASK), []).append(row)
        for task in filter(rows.get, rows):
            with formatter.section(task):
                formatter.write_dl(rows[task])
