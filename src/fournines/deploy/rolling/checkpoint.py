"""The progress of unfinished operations. Several hosts store it, so any operator's machine can resume.

The format is JSON: {"format": 1, "serial": N, "sections": {SECTION: {KEY: [TEXT, ...]}}}. The highest serial wins.
"""

from __future__ import annotations

import json
import threading
from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import Any

from fournines.deploy.transport import combine_errors, get_host
from fournines.errors import HostError
from fournines.hosts import Fleet, run
from fournines.parallel import parallel

PATH = "/var/lib/fournines/checkpoint.json"
_FORMAT = 1
_READ = 'file=$NINES_ROOT$0; test ! -e "$file" || cat "$file"'
# A killed sender looks like the end of the input, so the size is compared.
_WRITE = (
    'file=$NINES_ROOT$0; mkdir -p "${file%/*}"; cat >"$file.$$"; test "$(wc -c <"$file.$$")" = "$1";'
    ' sync "$file.$$"; mv "$file.$$" "$file"'
)


class Checkpoint:
    """Sets of texts by section and key. Without hosts it is only in memory. Thread-safe.

    The caller holds the cloud's lock. The methods raise HostError if none of the hosts responds.
    """

    def __init__(self, fleet: Fleet | None = None, hosts: Sequence[str] = ()) -> None:
        self._fleet: Fleet = fleet or {}
        self._hosts = hosts
        self._lock = threading.RLock()

    def section(self, section: str) -> dict[str, list[str]]:
        with self._lock:
            return dict(self._data["sections"].get(section, {}))

    def put(self, section: str, key: str, values: Iterable[str] | None) -> None:
        """None removes the key."""
        with self._lock:
            others = {name: each for name, each in self.section(section).items() if name != key}
            self._store(section, others if values is None else {**others, key: sorted({*values})})

    def clear(self, section: str) -> None:
        with self._lock:
            self._store(section, {})

    def _store(self, section: str, content: dict[str, list[str]]) -> None:
        if content != self.section(section):
            self._data["sections"][section] = content
            self._data["serial"] += 1
            text = json.dumps(self._data)
            self._on_hosts(_WRITE, str(len(text)), stdin=text)

    @cached_property
    def _data(self) -> dict[str, Any]:
        copies = [_parse(host, text) for host, text in self._on_hosts(_READ).items() if text]
        empty: dict[str, Any] = {"format": _FORMAT, "serial": 0, "sections": {}}
        return max(copies, key=lambda each: each["serial"], default=empty)

    def _on_hosts(self, script: str, *words: str, stdin: str = "") -> dict[str, str]:
        """A host may be rebooting. It gets the whole checkpoint with the next write."""

        def attempt(host: str) -> str | HostError:
            try:
                return run(get_host(self._fleet, host), ("sh", "-ec", script, PATH, *words), stdin=stdin, timeout=120)
            except HostError as error:
                return error

        results = dict(zip(self._hosts, parallel(attempt, self._hosts), strict=True))
        outputs = {host: each for host, each in results.items() if isinstance(each, str)}
        if results and not outputs:
            raise combine_errors([each for each in results.values() if isinstance(each, HostError)])
        return outputs


def _parse(host: str, text: str) -> dict[str, Any]:
    try:
        found = json.loads(text)
        if found["format"] == _FORMAT:
            return {"format": _FORMAT, "serial": int(found["serial"]), "sections": dict(found["sections"])}
        message, remedy = f"{PATH} has the format {found['format']}", "use the release of nines that wrote it"
    except (ValueError, KeyError, TypeError):
        message, remedy = f"{PATH} is damaged", f"delete it on {host}: other hosts have copies"
    raise HostError(host, message, remedy, code="CHECKPOINT-UNREADABLE")
