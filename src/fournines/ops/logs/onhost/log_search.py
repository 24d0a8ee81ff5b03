"""Reads a query as JSON, and prints the newest matching entries of this host's journal, or of a collector's files.

The query has `patterns`, which must all match; `since` and `until` in Unix time; `units`; and `limit`. For a collector
it also has `folder` and `addresses`. An entry has `time`, `unit`, `program` and `message`, and from a file `address`.
"""

import contextlib
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from fnmatch import fnmatchcase
from itertools import islice
from pathlib import Path
from typing import Any

Entry = dict[str, Any]
_RECORD = re.compile(r"\d{4}-\d\d-\d\d [\d:.]+ \d+ (?=ERROR|CRITICAL|WARNING)")
"""oslo.log repeats this prefix on each line of a traceback, but not the request's ID."""
_TRACEBACKS, _TRACEBACK_LINES = 20, 2000


def journal(query: "dict[str, Any]") -> "Iterator[Entry]":
    """Newest first."""
    argv = ["journalctl", "--quiet", "--reverse", "--all", "--output=json", f"--since=@{int(query['since'])}"]
    argv += [f"--until=@{int(query['until']) + 1}", "--output-fields=MESSAGE,_SYSTEMD_UNIT,SYSLOG_IDENTIFIER"]
    argv += (f"--unit={unit}" for unit in query["units"])
    argv += (word for first in query["patterns"][:1] for word in (f"--grep={first}", "--case-sensitive=true"))
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            for raw in map(json.loads, process.stdout or ()):
                text: Any = raw.get("MESSAGE") or ""
                yield {
                    "time": int(raw["__REALTIME_TIMESTAMP"]) / 1e6,
                    "unit": raw.get("_SYSTEMD_UNIT", ""),
                    "program": str(raw.get("SYSLOG_IDENTIFIER", "")),
                    # Text with control characters comes as a list of bytes.
                    "message": text if isinstance(text, str) else bytes(text).decode(errors="replace"),
                }
            if "pattern" in (error := process.communicate()[1]):
                sys.exit(error)
        finally:
            process.kill()


def stored(query: "dict[str, Any]", address: str) -> "Iterator[Entry]":
    """Newest first. Skips a line that a power loss cut short, and a file that was rotated meanwhile."""
    folder = Path(query["folder"])
    for path in (folder / f"{address}.log", *sorted(folder.glob(f"{address}_*.log"), reverse=True)):
        with contextlib.suppress(FileNotFoundError):
            if path.stat().st_mtime < query["since"] - 600:
                return
            for line in reversed(path.read_bytes().splitlines()):
                with contextlib.suppress(ValueError):
                    entry = json.loads(line.decode(errors="replace"))
                    if any(fnmatchcase(entry["unit"], unit) for unit in query["units"] or ["*"]):
                        yield {**entry, "address": address}


def matching(query: "dict[str, Any]", address: str) -> "list[Entry]":
    patterns = [re.compile(str(each)) for each in query["patterns"]]
    found = (
        each
        for each in (stored(query, address) if address else journal(query))
        if query["since"] <= each["time"] <= query["until"] and all(it.search(each["message"]) for it in patterns)
    )
    return [*islice(found, query["limit"])][::-1]


def with_tracebacks(query: "dict[str, Any]", address: str) -> "list[Entry]":
    found = matching(query, address)
    errors = [(it[0], each["time"]) for each in found if (it := _RECORD.match(each["message"]))][-_TRACEBACKS:]
    if query["tracebacks"] and errors:
        pattern = f"^({'|'.join(re.escape(prefix) for prefix, _ in errors)})"
        around = {"patterns": [pattern], "since": errors[0][1], "until": errors[-1][1] + 10, "limit": _TRACEBACK_LINES}
        whole = matching(query | around, address)
        found = [each for each in found if each not in whole] + whole
    return found


def search(query: "dict[str, Any]") -> "list[Entry]":
    addresses = [""]
    if "folder" in query:
        # All by default, which includes hosts that have left the cloud.
        present = {path.stem.partition("_")[0] for path in Path(query["folder"]).glob("*.log")}
        addresses = query["addresses"] or sorted(present)
    return [entry for address in addresses for entry in with_tracebacks(query, address)]


if __name__ == "__main__":
    print(json.dumps(search(json.load(sys.stdin))))
