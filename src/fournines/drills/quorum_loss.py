"""The `blocked-and-resumed` audit: writes must pause while too few replicas are up, and resume afterwards. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from fournines.clients.prober.samples import Sample
from fournines.drills.audits import Verdict
from fournines.drills.report import Marks
from fournines.model.cloud import Cloud


def stops_storage(cloud: Cloud, targets: Collection[str]) -> bool:
    """Whether losing these hosts can stop block storage. Losing one storage host cannot."""
    return sum("storage" in cloud.host(name).roles for name in targets) > 1


def standstill(writes: Iterable[Sample], marks: Marks) -> Verdict:
    """Check the samples of a probe that writes to every replica.

    No write that started after the fault may be acknowledged before the heal. Writes must then resume automatically.
    """
    name = "blocked-and-resumed"
    samples = list(writes)
    begun = [one for one in samples if marks.injected < one.intended < marks.heal]
    if wrong := [one for one in begun if (one.ok or one.late) and (one.late or one.end) < marks.heal]:
        return Verdict(name, "fail", f"{len(wrong)} rounds of writes were acknowledged with too few replicas up")
    if not begun:
        return Verdict(name, "unknown", "no write started during the fault")
    last_bad = max((one.intended for one in samples if not one.ok), default=marks.injected)
    served = [one.end for one in samples if one.ok and one.intended > last_bad and one.end > marks.heal]
    if not served:
        return Verdict(name, "fail", "writes did not resume after the heal")
    blocked_s = marks.heal - marks.injected
    return Verdict(
        name, "ok", f"blocked for {blocked_s:.0f} s, resumed {min(served) - marks.heal:.1f} s after the heal"
    )
