"""The network diagram: a line for each network, and a column for each kind of host."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from textwrap import wrap
from typing import NamedTuple

from markupsafe import Markup

from fournines.design.document.blocks import Figure
from fournines.design.document.draw import svg
from fournines.design.document.wording import count, grouped, roles
from fournines.model.cloud import Cloud, Host

_PER_PANEL, _LEFT, _WIDTH = 6, 190, 780


class _Column(NamedTuple):
    lines: Sequence[str]
    networks: Sequence[str]


def figure(cloud: Cloud) -> Figure:
    buses = {
        name: count(len(each.subnets), "routed subnet") if each.racks else str(each.cidr)
        for name, each in cloud.networks.items()
    }
    buses |= {name: "physical network" for name in cloud.physical_networks if name not in buses}

    def attached(host: Host) -> tuple[str, ...]:
        bridged = {name for name, each in cloud.physical_networks.items() if host.name in each.devices}
        return tuple(name for name in buses if name in host.addresses or name in bridged)

    columns = [
        _Column([*role.split(" + "), count(len(hosts), "host")], networks)
        for (role, networks), hosts in grouped(cloud.hosts, lambda host: (roles(host), attached(host))).items()
    ]
    panels = [columns[first : first + _PER_PANEL] for first in range(0, len(columns), _PER_PANEL)]
    return Figure(
        "A dot connects the hosts above it to a network.",
        [_panel(buses, each) for each in panels],
        [line for each in panels for line in _text(buses, each)],
    )


def _panel(buses: dict[str, str], columns: Sequence[_Column]) -> Markup:
    head = max(len(column.lines) for column in columns) * svg.LINE + 10
    shapes: list[Markup] = []
    levels: dict[str, int] = {}
    y = head + 28
    for name, detail in buses.items():
        levels[name] = y
        shapes.append(svg.path(f"M{_LEFT - 20} {y}H{_WIDTH}", "bus"))
        for line in wrap(name, 22):
            shapes.append(svg.label(1, y - 3, line, "bold"))
            y += svg.LINE
        shapes.append(svg.label(1, y - 3, detail, "soft"))
        y += 28
    for at, (lines, networks) in enumerate(columns):
        x = round(_LEFT + (at + 0.5) * (_WIDTH - _LEFT) / len(columns))
        shapes += [svg.path(f"M{x} {head}V{levels[networks[-1]]}"), svg.box(x - 45, 1, 90, head, lines[0])]
        shapes += [svg.label(x, 2 + row * svg.LINE, line, centered=True) for row, line in enumerate(lines, 1)]
        shapes += [svg.dot(x, levels[name]) for name in networks]
    title = "; ".join(f"{', '.join(lines)} on {', '.join(networks)}" for lines, networks in columns)
    return svg.image(title, _WIDTH, y - 20, shapes)


def _text(buses: dict[str, str], columns: Sequence[_Column]) -> Iterator[str]:
    left = max(map(len, buses)) + 1
    for row in range(-max(len(column.lines) for column in columns), 0):
        yield " " * left + "".join(f"{lines[row] if -row <= len(lines) else '':^11}" for lines, _ in columns)
    for name, detail in buses.items():
        line = "".join(f"{'o' if name in column.networks else '':-^11}" for column in columns)
        yield f"{name:<{left}}{line} {detail}"
