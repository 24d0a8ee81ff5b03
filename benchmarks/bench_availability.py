"""Fault-tree benchmarks: `nice .venv/bin/python benchmarks/bench_availability.py [FILE.xml ...]`.

Each row shows the tree, its events, the operation, the result, CPU seconds, BDD nodes and the load average. The files
are Open-PSA models, such as the Aralia set (github.com/rakhimov/scram, input/Aralia). SCRAM (Debian package scram) and
the Python package dd are measured in the same run, if installed.
"""

from __future__ import annotations

import importlib.util
import os
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from fournines.design.faulttree.bdd import Bdd
from fournines.design.faulttree.cut_sets import minimal
from fournines.design.faulttree.nodes import TooManyNodesError
from fournines.design.faulttree.tree import FaultTree

sys.path.insert(0, str(Path(__file__).parents[1] / "tests/unit/design/faulttree"))

from trees import k_of_n, racks

PEER_TIMEOUT_S = 60
"""The time limit for SCRAM or dd on one tree."""


def trees() -> Iterator[tuple[str, FaultTree]]:
    yield "2 of 25 racks", racks(2, 25, 40, 4)
    yield "2 of 250 racks", racks(2, 250, 80, 10)
    yield "2 of 1000", k_of_n(2, 1_000)
    yield "501 of 1001", k_of_n(501, 1_001)
    for path in sys.argv[1:]:
        # Imported lazily: the built-in trees do not need it.
        from fournines.design.faulttree import openpsa

        yield Path(path).name, openpsa.read(Path(path))


def row(
    tree: str, events: int, operation: str, run: Callable[[], tuple[object, int]], who: int = resource.RUSAGE_SELF
) -> None:
    start = _cpu(who)
    try:
        measured, nodes = run()
    except TooManyNodesError as error:
        measured, nodes = f"- ({error})", 0
    seconds = _cpu(who) - start
    print(
        f"{tree:<20} {events:>6} {operation:<12} {measured!s:>24} {seconds:>8.3f} {nodes:>8} {os.getloadavg()[0]:>6.1f}"
    )


def _cpu(who: int) -> float:
    used = resource.getrusage(who)
    return used.ru_utime + used.ru_stime


def bench(name: str, tree: FaultTree) -> None:
    built: list[Bdd] = []

    def build() -> tuple[object, int]:
        built.append(Bdd.of(tree))
        return "", built[0].size

    def cut_sets() -> tuple[object, int]:
        found = minimal(built[0])
        count = found.count
        return count if count < 10**20 else f"{float(count):.6g}", found.diagram.size

    events = len(tree.events)
    row(name, events, "build", build)
    if built:
        row(name, events, "probability", lambda: (f"{built[0].probability():.7g}", built[0].size))
        row(name, events, "birnbaum", lambda: (f"max {max(built[0].birnbaum().values()):.7g}", built[0].size))
        row(name, events, "cut sets", cut_sets)


def peers(name: str, tree: FaultTree) -> None:
    """Solve the same tree with SCRAM and dd. dd gets our variable order, so it is not charged for finding one."""
    if shutil.which("scram"):
        from fournines.design.faulttree import openpsa

        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "tree.xml")
            file.write_text(openpsa.write(tree))
            row(name, len(tree.events), "SCRAM, all", lambda: (_scram(file), 0), resource.RUSAGE_CHILDREN)
    if importlib.util.find_spec("dd"):
        row(name, len(tree.events), "dd, build", lambda: _dd(tree, Bdd.of(tree).order))


def _scram(file: Path) -> str:
    """SCRAM's exact probability and minimal cut set count. Needs a timeout, because SCRAM lists every cut set."""
    try:
        done = subprocess.run(
            ["scram", "--bdd", "--probability", "1", file],
            capture_output=True,
            text=True,
            check=False,
            timeout=PEER_TIMEOUT_S,
        )
    except subprocess.TimeoutExpired:
        return f"more than {PEER_TIMEOUT_S} s"
    found = re.search(r'products="(\d+)" probability="([^"]+)"', done.stdout)
    return f"{found[2]}, {found[1]} sets" if found else (done.stderr.strip().splitlines() or ["?"])[-1][:24]


def _dd(tree: FaultTree, order: Sequence[str]) -> tuple[object, int]:
    """Build the BDD gate by gate with dd's pure-Python backend (dd.autoref)."""
    from dd.autoref import BDD  # type: ignore[import-not-found]

    from fournines.design.faulttree.graph import children_first

    sys.setrecursionlimit(1_000_000)  # dd recurses once per variable.
    diagram = BDD()
    names = {name: f"v{number}" for number, name in enumerate(order)}
    diagram.declare(*names.values())
    built = {name: diagram.var(names[name]) for name in order}
    began = time.monotonic()
    for name in children_first(tree):
        gate = tree.gates[name]
        inputs = sorted((built[each] for each in gate.inputs), key=lambda node: node.level, reverse=True)
        count = gate.least if gate.kind == "atleast" else len(inputs) if gate.kind == "and" else 1
        rest = [diagram.true, *[diagram.false] * count]
        for each in inputs:
            for wanted in range(count, 0, -1):
                rest[wanted] = diagram.ite(each, rest[wanted - 1], rest[wanted])
            if time.monotonic() - began > PEER_TIMEOUT_S:
                return f"more than {PEER_TIMEOUT_S} s", 0
        built[name] = rest[count]
    return "", len(built[tree.top])


def main() -> None:
    print(f"{'tree':<20} {'events':>6} {'operation':<12} {'result':>24} {'seconds':>8} {'nodes':>8} {'load':>6}")
    for name, tree in trees():
        bench(name, tree)
        peers(name, tree)
    print(f"peak memory: {resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024:.0f} MB")


if __name__ == "__main__":
    main()
