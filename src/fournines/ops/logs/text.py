"""Times as the operator types them, and entries as lines. Pure."""

from __future__ import annotations

import contextlib
import json
import re
from datetime import UTC, datetime
from typing import Any

from fournines.ops.logs.search import Entry

_UNITS = {"s": 1, "m": 60, "min": 60, "h": 3600, "d": 86400}
_OSLO_TIME = re.compile(r"^\d{4}-\d\d-\d\d [\d:.]+ \d+ ")
_OSLO_CONTEXT = re.compile(r"^([A-Z]+ \S+ )\[(?:None|req-\S+) req-[^][]*\] ")
"""The global and local request IDs, the user, the project and their domains."""


def parse_time(text: str, now: float) -> float:
    """`90m`, `2d`, or ISO 8601, by default in UTC. Raises ValueError."""
    if ago := re.fullmatch(r"-?(\d{1,9}) ?(s|m|min|h|d)", text):
        return max(0.0, now - int(ago[1]) * _UNITS[ago[2]])
    when = datetime.fromisoformat(text)
    return max(0.0, when.replace(tzinfo=when.tzinfo or UTC).timestamp())


def audit_event(entry: Entry) -> Any:
    """None for an ordinary line."""
    with contextlib.suppress(ValueError):
        return json.loads(entry.message) if entry.message.startswith('{"typeURI"') else None


def line(entry: Entry, *, audit: bool, context: bool = True) -> str:
    """Control characters are escaped: clients choose much of this text. `context`: keep oslo.log's request context."""
    source, text = entry.unit.removesuffix(".service") or entry.program, _OSLO_TIME.sub("", entry.message)
    if not context:
        text = _OSLO_CONTEXT.sub(r"\1", text)
    if audit and (event := audit_event(entry)):
        who, target, code = event["initiator"], event["target"], event.get("reason", {}).get("reasonCode", "")
        source, what = target["name"], " ".join(dict.fromkeys((event.get("requestPath", target["id"]), target["id"])))
        user = f"{who.get('name', who['id'])} from {who['host']['address']}"
        text = f"{user}: {event['action']} {what}: {event['outcome']} {code}"
    time = f"{datetime.fromtimestamp(entry.time, UTC):%Y-%m-%dT%H:%M:%S.%f}"[:-3]
    return "".join(
        it if it.isprintable() else ascii(it)[1:-1] for it in f"{time}Z {entry.host} {source}: {text}".rstrip()
    )
