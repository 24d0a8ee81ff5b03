"""What the operator sets in a service's own terms: `config` and `policy`."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, cast


@dataclass(frozen=True, slots=True)
class Overrides:
    """The keys of one entry: `services.NAME`, or `hosts.HOST.services.NAME`."""

    service: str
    host: str | None
    config: Mapping[str, object]
    policy: Mapping[str, str]
    unchecked: tuple[str, ...]

    @property
    def loc(self) -> tuple[str, ...]:
        """The entry's key path in the cloud file."""
        return (*(("hosts", self.host) if self.host else ()), "services", self.service)


class Objection(NamedTuple):
    """An error in `config` or `policy`."""

    loc: tuple[str, ...]
    text: str
    code: str = "FILE-BAD-VALUE"
    word: str = ""
    """An unknown name; the closest match in `known` is suggested."""
    known: Sequence[str] = ()


def file_of(value: object) -> str | None:
    """The path, if the value is `{file: PATH}`."""
    if isinstance(value, Mapping) and list(cast("Mapping[str, object]", value)) == ["file"]:
        path = cast("Mapping[str, object]", value)["file"]
        return path if isinstance(path, str) else None
    return None


def files_in(value: object) -> Iterator[str]:
    """The path of every `{file: PATH}` in a value, at any depth."""
    if (path := file_of(value)) is not None:
        yield path
    elif isinstance(value, Mapping | list):
        items = cast("Mapping[str, object] | list[object]", value)
        for each in items.values() if isinstance(items, Mapping) else items:
            yield from files_in(each)


def texts_under(options: object, keys: Collection[str]) -> Iterable[str]:
    """The texts under these keys, at any depth."""
    if isinstance(options, Mapping):
        for key, value in cast("Mapping[str, object]", options).items():
            yield from [value] if key in keys and isinstance(value, str) else texts_under(value, keys)
    elif isinstance(options, list | tuple):
        for value in cast("Iterable[object]", options):
            yield from texts_under(value, keys)
