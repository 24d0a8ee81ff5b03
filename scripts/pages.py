"""Regenerates the output of `nines check` and `nines predict` in the pages of docs/examples.

    .venv/bin/python scripts/pages.py [--check] [FOLDER]

Each page is named after its cloud file. The text between `<!-- made by scripts/pages: WHAT -->` and `<!-- end -->` is
generated, and the rest is left unchanged. WHAT is one of:

    picture            the hosts in each rack
    check              the output of `nines check`; with many findings, only errors are shown in full
    predict            the table of `nines predict`, and the causes for the three least available services
    compare ONE OTHER  the output of `nines predict ONE OTHER`
    index              a table row for every other page in the folder

The last four columns of a prediction are simulated, and another numpy version may draw different numbers, so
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
os.chdir(REPOSITORY)  # so that locations print as clouds/NAME.yaml:LINE:COLUMN

from fournines.cli import findings  # noqa: E402
from fournines.cli.clouds import Places, load_located  # noqa: E402
from fournines.design.checks._formatting import listed  # noqa: E402
from fournines.design.predict import report  # noqa: E402
from fournines.design.predict.prediction import Prediction, predict  # noqa: E402
from fournines.model import Cloud  # noqa: E402
from fournines.model.cloud import Host  # noqa: E402

WIDTH = 80
WORST = 3
"""Number of services whose causes are shown."""
MANY = 12
"""With more findings than this, only errors are shown in full."""
PART = re.compile(r"(?<=<!-- made by scripts/pages: )([a-z0-9 -]+)( -->\n).*?(?=<!-- end -->)", re.DOTALL)
SIMULATED = re.compile(r"(?<=met)(?: +[0-9.]+){4}$", re.MULTILINE)


@cache
def loaded(name: str) -> tuple[Cloud, Places]:
    return load_located(name)


@cache
def predictions(name: str) -> Sequence[Prediction]:
    return tuple(predict(loaded(name)[0]))


@cache
def found(name: str) -> Sequence[findings.Located]:
    return findings.locate(*loaded(name))


def worst(name: str, most: int) -> Sequence[Prediction]:
    return sorted(predictions(name), key=lambda each: -each.downtime_s)[:most]


# --- generated blocks ---


def check(page: Path) -> str:
    name = page.stem
    *blocks, total = _sections(findings.text(loaded(name)[0].name, found(name), WIDTH, colored=False))
    if len(blocks) > MANY:
        errors = [block for block in blocks if block[0].startswith("error")]
        others = [block[0] for block in blocks if block not in errors]
        blocks = [*errors, ["[other findings, first lines only]", *others]]
    return _block(f"nines check {name}", _joined([*blocks, total]))


def predicted(page: Path) -> str:
    name = page.stem
    cloud = loaded(name)[0]
    table = _sections(report.table(predictions(name), cloud, WIDTH))
    # Sections: SLO, table, legend, causes, fixes, assumptions. The index page states the assumptions.
    causes, fixes = _sections(report.table(worst(name, WORST), cloud, WIDTH))[3:5]
    sections = [*table[:3], [f"[causes for the {WORST} least available services]", *causes], fixes]
    return _block(f"nines predict {name}", _joined(sections))


def compare(_: Path, one: str, other: str) -> str:
    return _block(f"nines predict {one} {other}", report.comparison(predictions(one), predictions(other)))


def picture(page: Path) -> str:
    """A column for each rack; a row for each set of roles, then the racks' feeds and switches."""
    cloud = loaded(page.stem)[0]
    by_rack: dict[str, list[Host]] = {}
    for host in cloud.hosts:
        by_rack.setdefault(host.rack or "no rack", []).append(host)
    racks = sorted(by_rack)
    lines = [["", *(f"rack {rack}" for rack in racks)]]
    for roles in dict.fromkeys(_roles(host) for host in cloud.hosts):
        cells = [listed((host.name for host in by_rack[rack] if _roles(host) == roles), most=2) for rack in racks]
        lines.append([roles, *(cell or "-" for cell in cells)])
    shared: tuple[tuple[str, Callable[[Host], Iterable[str]]], ...] = (
        ("feeds", lambda host: host.feeds),
        ("switches", lambda host: host.switches),
        # Only where they differ from the host's.
        ("BMC feeds", lambda host: (host.bmc and host.bmc.feeds) or ()),
        ("BMC switches", lambda host: (host.bmc and host.bmc.switches) or ()),
    )
    for title, of in shared:
        cells = [listed(each for host in by_rack[rack] for each in of(host)) for rack in racks]
        if any(cells):
            lines.append([title, *(cell or "-" for cell in cells)])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    rows = ["  ".join(f"{cell:<{width}}" for cell, width in zip(line, widths, strict=True)).rstrip() for line in lines]
    return _block("", rows)


def index(page: Path) -> str:
    rows = ["| cloud | hosts | SLO | check | least available service |", "|---|---|---|---|---|"]
    for name in sorted(each.stem for each in page.parent.glob("*.md") if each != page):
        cloud, bad = loaded(name)[0], worst(name, 1)[0]
        hosts = Counter(_roles(host) for host in cloud.hosts)
        many = ", ".join(f"{number} {roles}" for roles, number in hosts.items())
        rows.append(
            f"| [{name}]({name}.md) | {many} | {cloud.sla * 100:g} % | {_counts(name)} | "
            f"{bad.name}, {bad.downtime_s / 60:.0f} min/year |"
        )
    return "\n".join(rows) + "\n"


GENERATORS: dict[str, Callable[..., str]] = {
    "check": check,
    "compare": compare,
    "index": index,
    "picture": picture,
    "predict": predicted,
}


def _roles(host: Host) -> str:
    return " + ".join(role for role in ("control", "network", "storage", "compute") if role in host.roles)


def _counts(name: str) -> str:
    summary = findings.text(loaded(name)[0].name, found(name), WIDTH, colored=False)[-1]
    return summary.partition(": ")[2]


def _sections(lines: Iterable[str]) -> list[list[str]]:
    return [text.splitlines() for text in "\n".join(lines).split("\n\n")]


def _joined(sections: Iterable[Iterable[str]]) -> list[str]:
    return "\n\n".join("\n".join(section) for section in sections).splitlines()


def _block(command: str, lines: Iterable[str]) -> str:
    return "\n".join(["```", *([f"$ {command}"] if command else []), *lines, "```", ""])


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


def main() -> int:
    words = [word for word in sys.argv[1:] if word != "--check"]
    folder = Path(words[0]) if words else REPOSITORY / "docs/examples"
    stale = 0
    for page in sorted(folder.glob("*.md")):
        before, after = page.read_text(encoding="utf-8"), regenerated(page)
        if comparable(before) == comparable(after) and ("--check" in sys.argv or before == after):
            continue
        stale += 1
        if "--check" in sys.argv:
            print(f"{page} is out of date; run scripts/pages")
        else:
            page.write_text(after, encoding="utf-8")
            print(f"{page} written")
    return int(stale > 0 and "--check" in sys.argv)


if __name__ == "__main__":
    sys.exit(main())
