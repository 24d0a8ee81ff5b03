"""The dependency diagram, in layers (Sugiyama's method): every arrow points down, and passes between the boxes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from graphlib import TopologicalSorter
from itertools import combinations, pairwise
from statistics import fmean
from typing import NamedTuple

from markupsafe import Markup

from fournines.design.document.blocks import Figure
from fournines.design.document.draw import svg
from fournines.design.document.wording import ROLES
from fournines.model.cloud import Cloud

_BOX, _ROW, _GAP, _SWEEPS = 26, 84, 12, 12


class Edge(NamedTuple):
    source: str
    target: str
    changes: bool


class _Node(NamedTuple):
    """A service's box, or a waypoint that the longer edges of one style to that service share."""

    level: int
    name: str
    waypoint: str = ""

    @property
    def width(self) -> float:
        return 0 if self.waypoint else len(self.name) * svg.CHAR + 14


def edges(cloud: Cloud) -> list[Edge]:
    """The hard dependencies, without those that a longer path of at least the same strength implies."""
    every = dict.fromkeys(
        Edge(name, need.target, need.changes)
        for name, placement in cloud.services.items()
        for need in placement.needs
        if not need.soft and need.target in cloud.services
    )

    def direct(name: str, changes: bool) -> list[str]:
        return [edge.target for edge in every if edge.source == name and (changes or not edge.changes)]

    @cache
    def below(name: str, changes: bool) -> frozenset[str]:
        return frozenset(each for target in direct(name, changes) for each in (target, *below(target, changes)))

    return [
        edge
        for edge in every
        if not any(edge.target in below(other, edge.changes) for other in direct(edge.source, edge.changes))
    ]


def figure(cloud: Cloud, found: Sequence[Edge]) -> Figure:
    """Needs at least one edge."""
    levels = _levels(found)
    links = dict.fromkeys(link for edge in found for link in _links(edge, levels))
    rows = _ordered([(upper, lower) for upper, lower, _ in links])
    width = max(736, *(sum(node.width + _GAP for node in row) for row in rows))
    x: dict[_Node, int] = {}
    for row in rows:
        gap, left = (width - sum(node.width for node in row)) / len(row), 0.0
        for node in row:
            x[node] = round(left + (gap + node.width) / 2)
            left += gap + node.width
    y = {node: 1 + (len(rows) - 1 - node.level) * _ROW for node in x}
    shapes: list[Markup] = []
    for upper, lower, style in links:
        start, end = y[upper] + _BOX, y[lower] - 6
        middle, top = (start + end) // 2, y[upper] - 6 if upper.waypoint else start
        curve = f"M{x[upper]} {top}V{start}C{x[upper]} {middle} {x[lower]} {middle} {x[lower]} {end}"
        shapes.append(svg.path(curve, style))
    for node in (node for node in x if not node.waypoint):
        hosts = cloud.services[node.name].hosts
        role = next((role for role in ROLES if all(role in host.roles for host in hosts)), "") if hosts else "dashed"
        shapes.append(svg.box(x[node] - node.width / 2, y[node], node.width, _BOX, role))
        shapes.append(svg.label(x[node], y[node] + 17, node.name, centered=True))
        if any(edge.target == node.name for edge in found):
            shapes.append(svg.arrowhead(x[node], y[node]))
    return Figure(
        "An arrow points to a service that is needed; a dashed one, needed only for changes. Arrows that a longer "
        "path implies are left out.",
        [svg.image("Service dependencies, as in the table below", width, max(y.values()) + _BOX + 1, shapes)],
        list(_mermaid(found, list(levels))),
        "mermaid",
    )


def _levels(found: Sequence[Edge]) -> dict[str, int]:
    """Longest path from the bottom. Services are then lifted towards their clients, to shorten the edges."""
    targets = {edge.source: [each.target for each in found if each.source == edge.source] for edge in found}
    levels: dict[str, int] = {}
    for name in TopologicalSorter(targets).static_order():
        levels[name] = 1 + max((levels[each] for each in targets.get(name, ())), default=-1)
    # A service with a single edge follows its target, instead of holding it down.
    needed = {edge.target for edge in found}
    followers = {name: below[0] for name, below in targets.items() if len(below) == 1 and name not in needed}
    for name in reversed(list(levels)):
        clients = [levels[edge.source] for edge in found if edge.target == name and edge.source not in followers]
        if clients and len(clients) >= len(targets.get(name, ())):
            levels[name] = min(clients) - 1
    return levels | {name: levels[target] + 1 for name, target in followers.items()}


def _links(edge: Edge, levels: Mapping[str, int]) -> Iterator[tuple[_Node, _Node, str]]:
    top, bottom, style = levels[edge.source], levels[edge.target], "dashed" if edge.changes else "solid"
    waypoints = (_Node(level, edge.target, style) for level in range(top - 1, bottom, -1))
    for upper, lower in pairwise([_Node(top, edge.source), *waypoints, _Node(bottom, edge.target)]):
        yield upper, lower, style


def _ordered(links: Sequence[tuple[_Node, _Node]]) -> list[list[_Node]]:
    """The rows, bottom first, in the order with the fewest crossings that barycentre sweeps find."""
    neighbours: dict[_Node, list[_Node]] = {}
    for upper, lower in links:
        neighbours.setdefault(upper, []).append(lower)
        neighbours.setdefault(lower, []).append(upper)
    rows = [[node for node in neighbours if node.level == level] for level in range(max(neighbours).level + 1)]
    place = {node: (at + 0.5) / len(row) for row in rows for at, node in enumerate(row)}
    tried: list[tuple[int, list[list[_Node]]]] = []
    for sweep in range(_SWEEPS):
        step = 1 if sweep % 2 else -1
        for row in rows[::step]:
            pull = {
                node: fmean([place[n] for n in neighbours[node] if n.level == node.level - step] or [place[node]])
                for node in row
            }
            row.sort(key=pull.__getitem__)
            place.update({node: (at + 0.5) / len(row) for at, node in enumerate(row)})
        crossings = sum(
            a.level == c.level and (place[a] - place[c]) * (place[b] - place[d]) < 0
            for (a, b), (c, d) in combinations(links, 2)
        )
        tried.append((crossings, [list(row) for row in rows]))
    return min(tried)[1]


def _mermaid(found: Sequence[Edge], services: Sequence[str]) -> Iterator[str]:
    """Service names and cell names have only letters, digits and hyphens, so they need no quoting."""
    yield "flowchart TD"
    for name in reversed(services):
        for changes, arrow in ((False, "-->"), (True, "-.->")):
            if targets := [edge.target for edge in found if (edge.source, edge.changes) == (name, changes)]:
                yield f"  {name} {arrow} {' & '.join(targets)}"
