"""Cross-field validation of a cloud file.

The checks read the document, not the models, so that one invalid field does not hide problems elsewhere. They skip
values of the wrong type, which the models report.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fournines.model.spec import (
    addresses,
    anycast,
    bmc,
    cells,
    disks,
    identity,
    internal_name,
    provider_networks,
    public_vip,
)
from fournines.model.spec.document import Mapping, at, entries, text, words
from fournines.model.spec.problems import Mark, Problem, show


def check(root: Mapping) -> Iterator[Problem]:
    """Every cross-field problem of a document whose ranges are expanded."""
    lab = text(at(root, "provider", "kind")) in (None, "lab")
    yield from _domains(root)
    yield from cells.check(root)
    yield from identity.check(root)
    yield from internal_name.check(root)
    yield from anycast.check(root) if anycast.is_chosen(root) else public_vip.check(root, lab)
    for section in (addresses, provider_networks, bmc, disks):
        yield from section.check(root, lab)


def _domains(root: Mapping) -> Iterator[Problem]:
    """Feeds, switches and racks that are named but not declared."""
    declared = {section: [word for word, _ in words(at(root, section))] for section in ("feeds", "switches")}
    racks = entries(at(root, "racks"))
    for section in ("racks", "hosts"):
        for name, (_, node) in entries(at(root, section)).items():
            fields = entries(node)
            for kind, noun in (("feeds", "feed"), ("switches", "switch")):
                if kind in fields:
                    for word, mark in words(fields[kind].value):
                        if word not in declared[kind]:
                            yield _unknown(mark, f"{section}.{name}.{kind}", noun, word, declared[kind], kind)
            for kind, noun in (("feeds", "feed"), ("switches", "switch")):
                for word, mark in words(at(node, "bmc", kind)):
                    if word not in declared[kind]:
                        yield _unknown(mark, f"{section}.{name}.bmc.{kind}", noun, word, declared[kind], kind)
            if section == "hosts" and "rack" in fields:
                for word, mark in words(fields["rack"].value):
                    if word not in racks:
                        yield _unknown(mark, f"hosts.{name}.rack", "rack", word, list(racks), "racks")


def _unknown(mark: Mark, where: str, noun: str, word: str, known: Sequence[str], section: str) -> Problem:
    hint = "" if known else f"; none is declared under `{section}`"
    return Problem(mark, f"{where}: unknown {noun} {show(word)}{hint}", word, known, code="FILE-UNKNOWN-NAME")
