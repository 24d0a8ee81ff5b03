"""Terminal output of `nines status`. The table fits 80 columns."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from textwrap import fill
from typing import Any

from rich.console import Console
from rich.table import Table
from rich.text import Text

from fournines.ops import maintain


def draw(found: Mapping[str, Any], console: Console) -> None:
    """Print the result of `status.of`: the problems with their codes, the table, the summaries, the verdict."""

    def say(text: str, style: str = "") -> None:
        wrapped = fill(text, console.width, subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)
        console.print(Text(wrapped, style=style), soft_wrap=True)

    problems = [line for line in found.get("lines", ()) if line["problem"]]
    for line in problems:
        say(line["text"] + (f" [{line['code']}]" if line["code"] else ""), "red")
    if problems:
        console.print()
    console.print(_table(found, console.width))
    for summary in _summaries(found):
        say(summary)
    if found["ok"]:
        say(f"{found['cloud']} is healthy.", "green")
    else:
        say(f"{found['cloud']} has {len(problems)} problem{'s' * (len(problems) != 1)}, listed at the top.", "red")


def _summaries(found: Mapping[str, Any]) -> Iterator[str]:
    vips = found.get("public_vips", ())
    if public := [f"{vip['address']} {_place(vip)}" for vip in vips]:
        yield f"public VIP: {'; '.join(public)}"
    if quorum := "; ".join(f"{name} {each['detail']}" for name, each in found["quorum"].items()):
        yield f"quorum: {quorum}"
    yield from maintain.lines(found["maintenance"])
    if duties := found["maintenance_unknown"]:
        yield f"maintenance: unknown for {', '.join(duties)}"
    yield from found["remarks"]
    days = {name: each["days_left"] for name, each in found["certificates"].items() if each["days_left"] is not None}
    if refused := [name for name, each in found["certificates"].items() if each["refused"]]:
        yield f"certificates: {len(days)}, {len(refused)} failing verification"
    elif days:
        first = min(days, key=lambda name: days[name])
        yield f"certificates: {len(days)}, {first} expires first, in {days[first]} days"
    if found["clouds_yaml"]:
        yield f"clients: OS_CLIENT_CONFIG_FILE={found['clouds_yaml']}"


def _place(vip: Mapping[str, Any]) -> str:
    if vip["holders"]:
        return f"on {', '.join(vip['holders'])}"
    return "unknown" if vip["unknown"] else "on no host"


def _vip(vip: Mapping[str, Any], host: str) -> str:
    if host in vip["holders"]:
        return "active"
    return "?" if host in vip["unknown"] else ""


def _table(found: Mapping[str, Any], width: int) -> Table:
    """A row per service and a column per host; a row per host if the columns do not fit."""
    hosts: Mapping[str, Any] = found["hosts"]
    services = list(dict.fromkeys(name for host in hosts.values() for name in host["services"]))
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim")
    if sum(max(len(name), 11) + 2 for name in hosts) + 14 <= width:
        table.add_column("")
        for name in hosts:
            table.add_column(name, no_wrap=True)
        table.add_row("address", *(host["address"] for host in hosts.values()))
        table.add_row("power", *(_power(host) for host in hosts.values()))
        table.add_row("VIP", *(_vip(found["vip"], name) for name in hosts))
        for service in services:
            table.add_row(service, *(_health(host, service) for host in hosts.values()))
    else:
        for heading in ("host", "address", "power", "VIP", "not healthy"):
            table.add_column(heading, overflow="fold")
        for name, host in hosts.items():
            unhealthy = ", ".join(service for service, state in host["services"].items() if state["ok"] is False)
            if not host["reachable"] or host["unchecked"]:
                unhealthy = unhealthy or "?"
            table.add_row(name, host["address"], _power(host), _vip(found["vip"], name), Text(unhealthy, style="red"))
    return table


def _power(host: Mapping[str, Any]) -> Text:
    if host["power"] == "off":
        return Text("off", style="red")
    if not host["reachable"]:
        return Text("unreachable", style="red")
    return Text(host["power"] or "reachable")


def _health(host: Mapping[str, Any], service: str) -> Text:
    if service not in host["services"]:
        return Text("" if host["reachable"] else "?", style="dim")
    match host["services"][service]["ok"]:
        case True:
            return Text("ok", style="green")
        case False:
            return Text("NOT HEALTHY", style="red")
        case _:
            return Text("?" if host["services"][service]["unknown"] else "-", style="dim")
