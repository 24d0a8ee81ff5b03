"""Cross-field validation of `internal.name`."""

from __future__ import annotations

from collections.abc import Iterator

from fournines.model.spec.document import Mapping, at, entries, text, words
from fournines.model.spec.problems import Problem


def check(root: Mapping) -> Iterator[Problem]:
    """The name must lead to the internal VIP, and to a certificate of the cloud's own CA."""
    for name, mark in words(at(root, "internal", "name")):
        if name.lower() == (text(at(root, "public", "name")) or "").lower() and text(at(root, "public", "certificate")):
            message = (
                "internal.name: it equals public.name, so the daemons would get public.certificate, but they trust "
                "only the cloud's CA; choose another name, or remove `internal`"
            )
            yield Problem(mark, message, code="FILE-BAD-VALUE")
        for host, (_, node) in entries(at(root, "hosts")).items():
            domain = text(at(node, "domain")) or text(at(root, "site", "domain"))
            if domain and name.lower() == f"{host}.{domain.lower()}":
                message = f"internal.name: it is the full name of the host {host}; give the VIP a name of its own"
                yield Problem(mark, message, code="FILE-BAD-VALUE")
