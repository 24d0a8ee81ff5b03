"""No acknowledged block write is lost or corrupted.

Each block must be intact, in its slot, and no newer than the last write issued. Where possible another client than
the writer reads it back, so that the writer's cache cannot hide a loss.
"""

from __future__ import annotations

from fournines.clients.probes import HostProbe, catalogue
from fournines.drills import blocks
from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.drills.remote import WriteLedger
from fournines.errors import HostError


class AcknowledgedBlocks(Audit):
    name = "acknowledged-blocks"
    service = "ceph-osd"

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        if not any(acked >= 0 for each in evidence.books for _, acked, _ in each.entries):
            return "unknown", "nothing to check: no block write was acknowledged"
        found = [_read(each, evidence) for each in evidence.books]
        details = "; ".join(detail for _, detail in found)
        outcomes = {outcome for outcome, _ in found}
        return "fail" if "fail" in outcomes else "unknown" if "unknown" in outcomes else "ok", details


def _read(books: WriteLedger, evidence: Evidence) -> tuple[Outcome, str]:
    """Verify the blocks from the first client that can read them."""
    errors: list[str] = []
    for name in _readers(books, evidence):
        try:
            read = blocks.verify(evidence.fleet[name], books)
        except HostError as error:
            errors.append(f"{name} ({error.message.splitlines()[-1][:120]})")
            continue
        if read["bad"]:
            return "fail", f"{read['bad']} of {read['looked']} blocks read on {name} are bad: {'; '.join(read['such'])}"
        return "ok", f"all {read['acked']} blocks written by {books.host} read back on {name}"
    return "unknown", f"could not read the blocks on {', '.join(errors) or 'any host'}"


def _readers(books: WriteLedger, evidence: Evidence) -> list[str]:
    """The client hosts, with the writer last."""
    probe = catalogue()[books.probe]
    clients = probe.clients(evidence.cloud) if isinstance(probe, HostProbe) else ()
    return sorted((host.name for host in clients), key=lambda name: name == books.host)
