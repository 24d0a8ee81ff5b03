"""Names, counts and durations as the document writes them."""

from __future__ import annotations

import math
import tomllib
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import cache
from importlib import resources
from typing import TypeVar

from fournines.design.checks._formatting import listed
from fournines.model.cloud import Cloud, Host, Role

ROLES: tuple[Role, ...] = ("control", "cell", "network", "storage", "compute")

_Item = TypeVar("_Item")
_Key = TypeVar("_Key", bound=Hashable)


@cache
def texts() -> Mapping[str, Mapping[str, str]]:
    return tomllib.loads(resources.files("fournines.design.document").joinpath("texts.toml").read_text("utf-8"))


def grouped(items: Iterable[_Item], key: Callable[[_Item], _Key]) -> dict[_Key, list[_Item]]:
    """In order of first appearance."""
    found: dict[_Key, list[_Item]] = {}
    for item in items:
        found.setdefault(key(item), []).append(item)
    return found


def roles(host: Host) -> str:
    return " + ".join(role for role in ROLES if role in host.roles)


def names(hosts: Iterable[Host]) -> str:
    return abridged([host.name for host in hosts])


def abridged(words: Sequence[str]) -> str:
    """`cmp[1-3]`; beyond five names or ranges, `... and 7 more`."""
    return next((text for most in range(2, 6) if not (text := listed(words, most)).endswith(" more")), listed(words, 5))


def where(cloud: Cloud, hosts: Sequence[Host]) -> str:
    return "all hosts" if len(hosts) == len(cloud.hosts) > 1 else names(hosts)


def count(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def bound(seconds: float) -> str:
    """Rounded up, so that an upper bound remains one."""
    return f"{math.ceil(round(seconds, 6))} s"


def capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]
