"""What each service needs, and what users lose without it."""

from __future__ import annotations

from collections.abc import Iterator

from fournines.design.checks._parts import affected
from fournines.design.document.blocks import Block, Paragraph, Table, Text, lines
from fournines.design.document.draw import graph
from fournines.design.document.subject import Subject
from fournines.design.document.wording import capitalized, grouped
from fournines.design.predict.public_path import with_public_path
from fournines.model import cells
from fournines.model.cloud import Cloud, Placement


def blocks(subject: Subject) -> Iterator[Block]:
    cloud = with_public_path(subject.cloud)
    yield Paragraph("This graph orders the deployment, and yields the single points of failure and the prediction.")
    if edges := graph.edges(cloud):
        yield graph.figure(cloud, edges)

    titles: dict[str, list[str]] = {}
    for analysis in subject.design.analyses.values():
        for name in {part.loc[-1] for part in analysis.structure.parts.values() if part.kind == "daemon"}:
            titles.setdefault(name, []).append(analysis.visible.title)

    def described(name: str) -> tuple[Text, str]:
        # An external service is in no fault tree.
        # A cell's services are also in the trees of what another cell can provide.
        in_trees = cloud.services[name].hosts and not (cells.cell_of(name) and len(cells.compute_hosts(cloud)) > 1)
        lost = ", ".join(titles.get(name, ()) if in_trees else affected(cloud, [name]))
        own = "Its own API" if cloud.services[name].endpoints else ""
        return _needs(cloud, cloud.services[name]), capitalized(lost) or own

    rows = [
        (", ".join(services), needs or "Nothing", lost or "None of the predicted services")
        for (needs, lost), services in grouped(sorted(cloud.services), described).items()
    ]
    yield Table(("Service", "Needs", "Without it, users lose"), rows, (20, 42, 38))


def _needs(cloud: Cloud, placement: Placement) -> Text:
    kinds = grouped(
        (need for need in placement.needs if need.target in cloud.services),
        lambda need: "Also uses: " if need.soft else "For changes: " if need.changes else "",
    )
    order = [kind for kind in ("", "For changes: ", "Also uses: ") if kind in kinds]
    return lines(*(kind + ", ".join(dict.fromkeys(need.target for need in kinds[kind])) for kind in order))
