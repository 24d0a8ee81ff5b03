"""Masks secrets in the output of hosts, and leaves the rest of the text unchanged.

Masking happens on this machine, because sending the list to a host would give it every secret of the cloud. `protect`
registers the files that hold secrets, once per process; `mask` rereads them whenever they have changed.

Programs truncate and wrap what they print, so any `FRAGMENT` consecutive characters of a secret are masked too. Where
the agent truncated a text it left `CUT`, and next to that even a single character of a secret is masked.
"""

from __future__ import annotations

import base64
import contextlib
import json
import re
import shlex
import threading
import time
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from functools import cached_property, lru_cache
from pathlib import Path
from urllib.parse import quote, quote_plus

MASK = "***"
CUT = "[...]"
"""Must equal `deploy.agent.programs.CUT`."""
FRAGMENT = 12

_WORD = re.compile(rf"\S{{{FRAGMENT},}}")
_PRIVATE_KEY = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----(.*?)-----END", re.DOTALL)
_DERIVED = re.compile(
    r"(?<![\w+/])(AQ[A-Za-z0-9+/]{36}==)"  # A cephx key.
    r"|(gAAAAA[\w=-]{40,})"  # A Keystone token.
    r"|://[^\s/:@]+:([^\s/@]+)@"  # The password in a URL.
)
"""Secrets that are generated on hosts, recognised by their format."""

Span = tuple[int, int]


class Masker:
    """Masks these secrets, also URL-quoted, in base64, and escaped for JSON, Python or a shell."""

    def __init__(self, secrets: Iterable[str]) -> None:
        lines = {line.strip() for secret in secrets for line in (secret, *secret.splitlines())} - {""}
        self._forms = {form for line in lines for form in _forms(line)}
        self._fragments = {
            form[start : start + FRAGMENT] for form in self._forms for start in range(len(form) - FRAGMENT + 1)
        }
        self._whole = [form for form in self._forms if not _WORD.fullmatch(form)]
        """Forms that the search for fragments within words would miss."""

    def mask(self, text: str, *, short: bool = True) -> str:
        """With `short=False`, secrets shorter than `FRAGMENT` stay unmasked: they may be ordinary words."""
        spans = [*self._fragment_spans(text), *self._cut_spans(text)]
        for form in self._whole:
            if short or len(form) >= FRAGMENT:
                spans += [(start, start + len(form)) for start in _offsets(text, form)]
        spans += [found.span(found.lastindex or 0) for found in _DERIVED.finditer(text)]
        parts: list[str] = []
        done = 0
        for start, end in sorted(spans):
            if start > done or not parts:
                parts += [text[done:start], MASK]
            done = max(done, end)
        return "".join(parts) + text[done:]

    def _fragment_spans(self, text: str) -> Iterator[Span]:
        for word in _WORD.finditer(text):
            for start in range(word.start(), word.end() - FRAGMENT + 1):
                if text[start : start + FRAGMENT] in self._fragments:
                    yield start, start + FRAGMENT

    def _cut_spans(self, text: str) -> Iterator[Span]:
        for cut in _offsets(text, CUT):
            after = cut + len(CUT)
            longest, forwards, backwards = self._sorted
            for size in range(1, longest):
                if size <= cut and _begins_one(forwards, text[cut - size : cut]):
                    yield cut - size, cut
                if after + size <= len(text) and _begins_one(backwards, text[after : after + size][::-1]):
                    yield after, after + size

    @cached_property
    def _sorted(self) -> tuple[int, list[str], list[str]]:
        """The longest form's length, the forms, and the reversed forms."""
        return max(map(len, self._forms), default=0), sorted(self._forms), sorted(form[::-1] for form in self._forms)


def _begins_one(ordered: list[str], text: str) -> bool:
    """Whether the text is a proper prefix of one of the sorted strings."""
    following = bisect_right(ordered, text)
    return following < len(ordered) and ordered[following].startswith(text)


def _offsets(text: str, part: str) -> Iterator[int]:
    """The offset of each occurrence, including overlapping ones."""
    start = text.find(part)
    while start >= 0:
        yield start
        start = text.find(part, start + 1)


def _forms(secret: str) -> Iterator[str]:
    raw = secret.encode()
    yield from (secret, quote(secret), quote(secret, safe=""), quote_plus(secret))
    yield from (json.dumps(secret)[1:-1], json.dumps(secret, ensure_ascii=False)[1:-1])
    yield from (repr(secret)[1:-1], repr(raw)[2:-1], shlex.quote(secret).removeprefix("'").removesuffix("'"))
    # A key is stored in base64; Fernet uses the URL-safe alphabet.
    yield secret.replace("+", "-").replace("/", "_")
    for encode in (base64.b64encode, base64.urlsafe_b64encode):
        yield encode(raw).decode()
        # Inside a longer text, such as `user:password`: the characters that depend on the secret alone.
        for before in range(3):
            inner = encode(bytes(before) + raw).decode()[(before * 8 + 5) // 6 : (before + len(raw)) * 8 // 6]
            if len(inner) >= 4:
                yield inner


_sources: dict[Path, None] = {}
_building = threading.RLock()
_Version = tuple[str, bool, int, int]
"""A file's path, whether it is in a vault, its modification time and its size."""
_SETTLED_NS = 2_000_000_000
"""After this long, another change cannot get the same timestamp."""


def protect(paths: Iterable[Path]) -> None:
    """Mask the secrets in these paths from now on. Each is a vault's folder, a PEM file with a private key, or a
    password file, and need not exist yet."""
    _sources.update(dict.fromkeys(paths))


def forget() -> None:
    """Undo every `protect`."""
    _sources.clear()


def mask(text: str, *, short: bool = True) -> str:
    """The text with every protected secret masked. Truncate afterwards, not before."""
    return masker().mask(text, short=short)


def masker() -> Masker:
    """A masker for the current content of the protected files."""
    with _building:
        return _masker(tuple(_versions(source) for source in list(_sources)))


def _versions(source: Path) -> tuple[frozenset[_Version], ...]:
    if not source.is_dir():
        return (_stat([source], vault=False),)
    # A large cloud has thousands of keys. Each is written by a rename, which changes the folder's time.
    changed = 0
    with contextlib.suppress(OSError):
        changed = source.stat().st_mtime_ns
    settled = time.time_ns() - changed > _SETTLED_NS
    keys = _keys(source, changed) if settled else _keys.__wrapped__(source, changed)
    return _stat([source / "secrets.json"], vault=True), keys


@lru_cache(maxsize=4)
def _keys(vault: Path, _changed: int) -> frozenset[_Version]:
    return _stat(vault.glob("*.key"), vault=True)


def _stat(paths: Iterable[Path], *, vault: bool) -> frozenset[_Version]:
    found: list[_Version] = []
    for path in paths:
        with contextlib.suppress(OSError):
            state = path.stat()
            found.append((str(path), vault, state.st_mtime_ns, state.st_size))
    return frozenset(found)


@lru_cache(maxsize=1)
def _masker(versions: tuple[tuple[frozenset[_Version], ...], ...]) -> Masker:
    secrets: list[str] = []
    for name, vault, _, _ in sorted(file for source in versions for files in source for file in files):
        path = Path(name)
        # This run cannot have sent an unreadable file to a host either.
        with contextlib.suppress(OSError, ValueError):
            text = path.read_text(encoding="utf-8")
            if vault and path.suffix == ".json":
                secrets += json.loads(text).values()
            elif keys := _PRIVATE_KEY.findall(text):
                # A key's last line may be so short that it occurs in unrelated text.
                secrets += [line for key in keys for line in key.split() if len(line) >= FRAGMENT]
            else:
                secrets.append(text)
    return Masker(secrets)
