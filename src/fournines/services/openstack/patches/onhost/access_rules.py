"""Matches the paths of access rules without a regular expression (OSSA-2026-052).

keystonemiddleware 10.9 builds one from the path that a user wrote, unescaped. Its backtracking holds the interpreter's
lock, so one request stops every thread of an API.
"""

import re
from functools import lru_cache
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import

_ELEMENT = re.compile(r"\{[^}]*\}|\*\*?|[^{}]")


@lru_cache(maxsize=256)
def _positions(path: str, character: str) -> int:
    """Bit n is set if that character is at index n. Cached, because all of a token's rules ask about the same path."""
    digits = "1".join("0" * len(between) for between in path.split(character))
    return int(digits[::-1] or "0", 2)


def path_matches(path: str, pattern: str, *_: object) -> bool:
    """`*` and `{tag}` match at least one character within a segment, and `**` anything. All else is literal.

    Each element costs a few operations on an integer as long as the path, whatever came before it.
    """
    characters = (1 << len(path)) - 1
    in_segment = characters ^ _positions(path, "/")
    # Bit n: the elements so far can match the first n characters.
    reached = 1
    for element in _ELEMENT.findall(pattern):
        if element == "**":
            first = reached & -reached
            reached = (2 << len(path)) - first
        elif element[0] in "*{":
            reached = (reached & in_segment) << 1
            # The carry runs from each position to the end of its segment.
            reached |= ((reached & in_segment) + in_segment) ^ in_segment
        else:
            reached = (reached & _positions(path, element)) << 1
        if not reached:
            return False
    return bool(reached >> len(path))


def replace_matcher(module: Any) -> None:
    module._path_matches = path_matches


after_import("keystonemiddleware.auth_token", replace_matcher)
