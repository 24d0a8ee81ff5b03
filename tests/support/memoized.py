"""Shares the results of two pure functions among the tests of a process.

Hundreds of tests parse the same cloud files and compile the same fault trees. The results are immutable, and each
distinct input still runs the real code. An error is never cached.
"""

from functools import lru_cache
from types import SimpleNamespace

from fournines.design.faulttree.bdd import Bdd
from fournines.design.faulttree.tree import FaultTree
from fournines.design.predict import structure
from fournines.model.spec import edits, loader
from fournines.model.spec.tokens import tokens

_known_tokens = {}


def install(monkeypatch):
    monkeypatch.setattr(loader, "tokens", _tokens)
    monkeypatch.setattr(edits, "tokens", _tokens)
    monkeypatch.setattr(structure, "Bdd", SimpleNamespace(of=_bdd))


def _tokens(data):
    """As lazy as the original, since a reader stops at the first error."""
    if data in _known_tokens:
        yield from _known_tokens[data]
        return
    found = []
    for token in tokens(data):
        found.append(token)
        yield token
    _known_tokens[data] = found


def _bdd(tree, *, hint):
    return _compiled(tree.top, tuple(tree.gates.items()), tuple(tree.events.items()), tuple(hint))


@lru_cache(maxsize=1000)
def _compiled(top, gates, events, hint):
    return Bdd.of(FaultTree(top, dict(gates), dict(events)), hint=hint)
