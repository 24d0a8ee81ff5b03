"""The order of Debian's version numbers, as in deb-version(7). The operator's machine may have no dpkg."""

import re
from itertools import zip_longest


def older(one: str, other: str) -> bool:
    """Whether `one` sorts before `other`."""
    for mine, theirs in zip(_parts(one), _parts(other), strict=True):
        for left, right in zip_longest(_runs(mine), _runs(theirs), fillvalue=([0], 0)):
            if left != right:
                return left < right
    return False


def major(version: str) -> str:
    """The first number after the epoch."""
    return _parts(version)[1].partition(".")[0]


def _parts(version: str) -> "tuple[str, str, str]":
    """The epoch, upstream's version and Debian's revision."""
    epoch, rest = version.split(":", 1) if ":" in version else ("0", version)
    upstream, revision = rest.rsplit("-", 1) if "-" in rest else (rest, "0")
    return epoch, upstream, revision


def _runs(part: str) -> "list[tuple[list[int], int]]":
    """Each number with the text before it. The text ends in 0, which sorts after a tilde and before all else."""
    return [([*map(_weight, text), 0], int(digits or 0)) for text, digits in re.findall(r"(\D*)(\d*)", part)]


def _weight(character: str) -> int:
    if character == "~":
        return -1
    return ord(character) if character.isalpha() else ord(character) + 256
