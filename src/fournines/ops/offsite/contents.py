"""What a recovery point holds and lacks, by project. Pure."""

from __future__ import annotations

import datetime as dt
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Any

from fournines.ops.offsite.job import Item, Manifest, Problem, Subject
from fournines.services.offsite.onhost.offsite_plan import key_of

_KINDS = ("all", "project", "volume", "disk", "volume backup", "image", "bucket")
_UNITS = ("B", "KiB", "MiB", "GiB", "TiB", "PiB")


@dataclass(frozen=True, slots=True)
class Row:
    subject: Subject
    disk: str = ""
    bytes: int | None = None
    """None: the point has no copy of its own."""
    stored: int | None = None
    objects: int | None = None
    lacks: Sequence[str] = ()
    last_good: int | None = None
    """The time of an older copy."""
    tested: int | None = None
    test_error: str | None = None

    def as_json(self) -> dict[str, Any]:
        subject = {name: getattr(self.subject, name) for name in Subject.model_fields}
        own = ("disk", "bytes", "stored", "objects", "lacks", "last_good", "tested", "test_error")
        return subject | {name: getattr(self, name) for name in own}


def rows(manifest: Manifest, tests: Mapping[str, Mapping[str, Any]]) -> list[Row]:
    """`tests`: each item's last test restore, by key."""
    problems: dict[str, list[Problem]] = {}
    for each in (*manifest.failed, *manifest.skipped):
        problems.setdefault(each.key or key_of({"kind": each.kind, "id": each.id or each.name}), []).append(each)
    older = {each.key: each for each in manifest.older}
    items = {each.key: each for each in manifest.items}

    def row(key: str) -> Row:
        item: Item | None = items.get(key)
        test = tests.get(key, {})
        return Row(
            item or older.get(key) or problems[key][0],
            disk=key.rpartition("/")[2],
            bytes=item.bytes if item else None,
            stored=item.stored if item else None,
            objects=item.objects if item and isinstance(item.objects, int) else None,
            lacks=[each.why for each in problems.get(key, ())],
            last_good=older[key].time if key in older else None,
            tested=int(test["time"]) if test.get("passed") else None,
            test_error=test.get("error"),
        )

    def order(each: Row) -> tuple[str, str, int, str, str]:
        project = each.subject.project or ""
        return (
            manifest.projects.get(project, ""),
            project,
            _KINDS.index(each.subject.kind),
            each.subject.name,
            each.disk,
        )

    return sorted(map(row, {**items, **older, **problems}), key=order)


def _size(count: float) -> str:
    unit = min(max(int(count).bit_length() - 1, 0) // 10, len(_UNITS) - 1)
    return f"{count / 1024**unit:.{1 if unit else 0}f} {_UNITS[unit]}"


def _day(seconds: int) -> str:
    return f"{dt.datetime.fromtimestamp(seconds, dt.UTC):%Y-%m-%d}"


def _sized(title: str, size: str) -> str:
    return f"{title:<68} {size:>11}" if len(title) <= 68 else f"{title}\n{size:>80}"


def _lines(row: Row) -> list[str]:
    subject = row.subject
    kind = "guest" if subject.kind == "disk" else subject.kind
    title = " ".join(filter(None, (kind, subject.name and repr(subject.name), row.disk)))
    size = "missing" if row.bytes is None else _size(row.bytes)
    facts = [] if subject.kind == "bucket" or not subject.id else [subject.id]
    if row.objects is not None:
        facts.append(f"{row.objects} objects")
    if row.tested:
        facts.append(f"tested {_day(row.tested)}")
    details = [", ".join(facts)] if facts else []
    details += [f"! {why}" for why in row.lacks]
    if row.test_error:
        details.append(f"! its test restore failed: {row.test_error}")
    if row.last_good:
        details.append(f"its last good copy is of {_day(row.last_good)}")
    wrapped = [textwrap.fill(each, 80, initial_indent="    ", subsequent_indent="      ") for each in details]
    return [_sized(f"  {title}", size), *wrapped]


def text(manifest: Manifest, shown: Sequence[Row]) -> str:
    state = "incomplete" if manifest.failed or manifest.skipped else "complete"
    lines = [f"{manifest.name} is {state}."]
    for project, group in groupby(shown, lambda each: each.subject.project or ""):
        own = [*group]
        name = f" {manifest.projects[project]!r}" if project in manifest.projects else ""
        title = f"project{name} {project}" if project else "no project"
        lines += ["", _sized(title, _size(sum(each.bytes or 0 for each in own)))]
        lines += [line for each in own for line in _lines(each)]
    return "\n".join(lines)
