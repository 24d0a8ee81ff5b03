"""The verdicts of the other sections, in a few lines."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from fournines.design.checks import explain
from fournines.design.checks.finding import SEVERITIES
from fournines.design.document.blocks import Block, Bullets, Paragraph, Span, Text
from fournines.design.document.subject import Subject
from fournines.design.document.wording import abridged, count, grouped, roles
from fournines.design.faulttree.streams import YEAR_S
from fournines.design.predict.racks import unfenceable_racks


def blocks(subject: Subject) -> Iterator[Block]:
    cloud = subject.cloud
    racks = len({host.rack for host in cloud.hosts if host.rack})
    kinds = ", ".join(f"{len(hosts)} {role}" for role, hosts in grouped(cloud.hosts, roles).items())
    yield Paragraph(
        f"{cloud.name} is an OpenStack cloud of {count(len(cloud.hosts), 'host')}"
        + (f" in {count(racks, 'rack')}" if racks else "")
        + f": {kinds}. Its SLO of {cloud.sla * 100:g} % allows each service "
        f"{(1 - cloud.sla) * YEAR_S / 60:.1f} minutes of downtime per year. A guest is an instance (VM)."
    )
    if cloud.fidelity == "container":
        yield Paragraph("The hosts are containers. Racks, feeds, switches and failure rates are treated as real.")
    items: list[tuple[str, Text]] = [
        ("Prediction", _prediction(subject)),
        ("Single points of failure", (_spofs(subject), _rack_loss(subject))),
        ("Findings", _findings(subject)),
        *(("Drills", (Span(each.verdict, each.tone), f". {each.caveat}".strip())) for each in subject.drills),
    ]
    yield Bullets([(Span(f"{title}:", "strong"), " ", text) for title, text in items])


def _prediction(subject: Subject) -> Text:
    found = subject.predictions
    if isinstance(found, str):
        return "not available."
    met = sum(each.sla_met for each in found)
    own_met = sum(each.own.sla_met for each in found)
    worst = max(found, key=lambda each: each.downtime_s)
    return (
        "the SLO is met for ",
        Span(f"{met} of {count(len(found), 'service')}", "good" if met == len(found) else "bad"),
        f". Least available: {worst.analysis.visible.title}, down {worst.downtime_s / 60:.1f} minutes per year. ",
        "Without site outages and operator errors, the cloud's own share meets it for ",
        Span(str(own_met), "good" if own_met == len(found) else "bad"),
        f", at up to {max(each.own.downtime_s for each in found) / 60:.1f} minutes.",
    )


def _spofs(subject: Subject) -> Text:
    parts = [each.finding.subject for each in subject.findings if each.finding.code.startswith("SPOF-")]
    if parts:
        return Span(abridged(parts), "bad"), "."
    if all(host.rack and host.feeds and host.switches for host in subject.cloud.hosts):
        return Span("none", "good"), " among the hosts, disks, racks, feeds and switches."
    return Span("none known", "unsure"), ", but some hosts have no declared rack, feeds or switches."


def _rack_loss(subject: Subject) -> Text:
    if not unfenceable_racks(subject.cloud):
        return ""
    return " A rack is one for its own guests: they stay down until an operator confirms that its hosts are off."


def _findings(subject: Subject) -> Text:
    found = Counter(each.finding.severity for each in subject.findings if each.accepted is None)
    tone = "bad" if found["error"] else "unsure" if found["warning"] else "good"
    builds = all(explain(each.finding.code).builds for each in subject.findings)
    return (
        Span(", ".join(count(found[each], each) for each in SEVERITIES), tone),
        f"; {len(subject.findings) - found.total()} accepted.",
        "" if builds else " nines cannot build this design.",
    )
