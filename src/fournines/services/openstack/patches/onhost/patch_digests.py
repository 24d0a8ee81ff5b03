"""Prints the digest of each named symbol in upstream's code, as {"digests": {"PATH:NAME": digest}}.

    patch_digests.py PATH:NAME...        NAME: a function, a class, Class.method or a constant

The source is scanned as text, not imported or parsed, which takes milliseconds. A missing symbol has the digest "".
"""

import hashlib
import json
import re
import sys
from pathlib import Path


def block(lines: "list[str]", name: str, indent: int) -> "list[str]":
    """The lines that define `name` at that indentation, with its decorators; without blank lines and comments."""
    lines = [line for line in lines if line.strip() and not line.lstrip().startswith("#")]
    begins = re.compile(rf" {{{indent}}}(?:(?:def|class) {name}\b|{name} =)")
    inside = re.compile(rf" {{{indent}}}[ )\]}}]")
    start = next((number for number, line in enumerate(lines) if begins.match(line)), None)
    if start is None:
        return []
    end = next((number for number in range(start + 1, len(lines)) if not inside.match(lines[number])), len(lines))
    for number in reversed(range(start)):
        if lines[number].startswith(" " * indent + "@"):
            start = number
        elif not inside.match(lines[number]):
            break
    return lines[start:end]


def digest(symbol: str) -> str:
    path, _, name = symbol.rpartition(":")
    try:
        lines = Path(path).read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return ""
    for depth, part in enumerate(name.split(".")):
        lines = block(lines, part, 4 * depth)
    return hashlib.sha256("\n".join(lines).encode()).hexdigest()[:12] if lines else ""


if __name__ == "__main__":
    print(json.dumps({"digests": {symbol: digest(symbol) for symbol in sys.argv[1:]}}))
