"""Fault trees for tests: random ones, and families with a known solution."""

from __future__ import annotations

from random import Random

from fournines.design.faulttree.tree import FaultTree, Gate, Kind

_COHERENT: tuple[Kind, ...] = ("and", "or", "atleast")
_NON_COHERENT: tuple[Kind, ...] = ("not", "xor", "nand", "nor", "iff", "imply", "cardinality", "constant")


def random_tree(random: Random, events: int, *, coherent: bool) -> FaultTree:
    """A random DAG with many shared inputs, and probabilities from 1e-9 to nearly 1."""
    names = [f"e{number:02}" for number in range(events)]
    pool = list(names)
    gates: dict[str, Gate] = {}
    for number in range(random.randint(1, 2 * events)):
        kinds = _COHERENT if coherent or random.random() < 0.6 else _NON_COHERENT
        # Prefer recent gates; otherwise most of the tree would be unreachable from the top.
        late = pool[-random.randint(1, len(pool)) :]
        name = f"g{number:02}"
        gates[name] = _random_gate(random, random.choice(kinds), late)
        pool.append(name)
    top = f"g{len(gates) - 1:02}"
    return FaultTree(top, gates, {name: _random_probability(random) for name in names})


def _random_gate(random: Random, kind: Kind, pool: list[str]) -> Gate:
    count = {"not": 1, "iff": 2, "imply": 2, "constant": 0}.get(kind, random.randint(1, 5))
    # With replacement, so an input may be repeated.
    inputs = tuple(random.choice(pool) for _ in range(count))
    least = random.randint(0, 1 if kind == "constant" else count) if kind in ("constant", "cardinality") else 0
    if kind == "atleast":
        least = random.randint(min(1, count), count)
    return Gate(kind, inputs, least, random.randint(least, count) if kind == "cardinality" else 0)


def _random_probability(random: Random) -> float:
    return random.choice((random.random(), 10 ** random.uniform(-9, -1), 1e-3))


def k_of_n(least: int, count: int, probability: float = 1e-3) -> FaultTree:
    names = tuple(f"e{number}" for number in range(count))
    return FaultTree("top", {"top": Gate("atleast", names, least)}, dict.fromkeys(names, probability))


def racks(least: int, count: int, events: int, feeds: int) -> FaultTree:
    """At least `least` of `count` racks fail. A rack fails through one of its own `events` or either of its two shared
    power feeds. The `feeds` are assigned round-robin, so that adjacent racks share none.
    """
    gates: dict[str, Gate] = {}
    probabilities: dict[str, float] = {}
    for rack in range(count):
        own = tuple(f"rack{rack}.{number}" for number in range(events))
        shared = (f"a{rack % feeds}", f"b{rack * 7 % feeds}")
        probabilities |= dict.fromkeys(own, 1e-5) | dict.fromkeys(shared, 1e-4)
        gates[f"rack{rack}"] = Gate("or", own + shared)
    gates["top"] = Gate("atleast", tuple(gates), least)
    return FaultTree("top", gates, probabilities)


def chain(length: int) -> FaultTree:
    """A chain of alternating `or` and `and` gates, each with one event of its own."""
    gates = {
        f"g{number}": Gate("and" if number % 2 else "or", (f"g{number - 1}" if number else "last", f"e{number}"))
        for number in range(length)
    }
    return FaultTree(f"g{length - 1}", gates, {"last": 0.5, **{f"e{number}": 0.5 for number in range(length)}})
