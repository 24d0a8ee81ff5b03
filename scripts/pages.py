"""Regenerates the output of `nines document` in the pages of docs/examples.

    .venv/bin/python scripts/pages.py [--check] [FOLDER]

Each page is named after its cloud file. The text between `<!-- made by scripts/pages: WHAT -->` and `<!-- end -->` is
generated, and the rest is left unchanged. WHAT is one of:

    document           the sections of `nines document` that differ most between clouds
    compare ONE OTHER  the output of `nines predict ONE OTHER`
    index              a table row for every other page in the folder

Two columns of a prediction are simulated, and another numpy version may draw different numbers, so
`--check` ignores them.
"""

from __future__ import annotations

import os
import re
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from pathlib import Path

REPOSITORY = Path(__file__).parents[1]
os.chdir(REPOSITORY)  # so that names resolve to this checkout's clouds/

from fournines.cli import findings  # noqa: E402
from fournines.cli.clouds import load_located  # noqa: E402
from fournines.design.document.compose import section  # noqa: E402
from fournines.design.document.subject import Subject  # noqa: E402
from fournines.design.document.to_markdown import section_markdown  # noqa: E402
from fournines.design.document.wording import roles  # noqa: E402
from fournines.design.predict import report  # noqa: E402
from fournines.design.predict.prediction import Prediction  # noqa: E402

WIDTH = 80
SECTIONS = ("summary", "racks", "networks", "failures", "capacity", "findings", "risks", "prediction")
PART = re.compile(r"(?<=<!-- made by scripts/pages: )([a-z0-9 -]+)( -->\n).*?(?=<!-- end -->)", re.DOTALL)
SIMULATED = re.compile(r"(?:(?<=met)|(?<=met\*\*))(?: \| [0-9.]+){2}(?= \| [0-9.]+ \| )", re.MULTILINE)


@cache
def subject(name: str) -> Subject:
    cloud, places = load_located(name)
    return Subject(cloud, places.path.name, findings.locate(cloud, places))


def predictions(name: str) -> Sequence[Prediction]:
    found = subject(name).predictions
    return sys.exit(f"{name}: {found}") if isinstance(found, str) else found


# --- generated blocks ---


def document(page: Path) -> str:
    return "\n".join(section_markdown(section(subject(page.stem), name)) for name in SECTIONS)


def compare(_: Path, one: str, other: str) -> str:
    return _block(f"nines predict {one} {other}", report.comparison(predictions(one), predictions(other)))


def index(page: Path) -> str:
    rows = ["| cloud | hosts | SLO | check | least available service |", "|---|---|---|---|---|"]
    for name in sorted(each.stem for each in page.parent.glob("*.md") if each != page):
        cloud, bad = subject(name).cloud, max(predictions(name), key=lambda each: each.downtime_s)
        hosts = Counter(roles(host) for host in cloud.hosts)
        many = ", ".join(f"{number} {role}" for role, number in hosts.items())
        rows.append(
            f"| [{name}]({name}.md) | {many} | {cloud.sla * 100:g} % | {_counts(name)} | "
            f"{bad.name}, {bad.downtime_s / 60:.0f} min/year |"
        )
    return "\n".join(rows) + "\n"


GENERATORS: dict[str, Callable[..., str]] = {"compare": compare, "document": document, "index": index}


def _counts(name: str) -> str:
    summary = findings.text(name, subject(name).findings, WIDTH, colored=False)[-1]
    return summary.partition(": ")[2]


def _block(command: str, lines: Iterable[str]) -> str:
    return "\n".join(["```", f"$ {command}", *lines, "```", ""])


# --- pages ---


def regenerated(page: Path) -> str:
    """The page's text with every generated block refreshed."""

    def make(part: re.Match[str]) -> str:
        what, *words = part[1].split()
        if what not in GENERATORS:
            sys.exit(f"{page}: unknown block {what!r}; choose from {', '.join(GENERATORS)}")
        return part[1] + part[2] + GENERATORS[what](page, *words)

    return PART.sub(make, page.read_text(encoding="utf-8"))


def comparable(text: str) -> str:
    """The text without the simulated columns."""
    return SIMULATED.sub("", text)


def main(arguments: Sequence[str]) -> int:
    check = "--check" in arguments
    words = [word for word in arguments if word != "--check"]
    folder = Path(words[0]) if words else REPOSITORY / "docs/examples"
    stale = 0
    for page in sorted(folder.glob("*.md")):
        before = page.read_text(encoding="utf-8")
        after = regenerated(page)
        if comparable(before) == comparable(after) and (check or before == after):
            continue
        stale += 1
        if check:
            print(f"{page} is out of date; run scripts/pages")
        else:
            page.write_text(after, encoding="utf-8")
            print(f"{page} written")
    return int(stale > 0 and check)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
