"""What the loss of each kind of part costs, and what the operator then does."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fournines.design.document.blocks import Block, Paragraph, Span, Table, Text, lines, prose
from fournines.design.document.impact import Impact, Loss, Outage, impacts, severity
from fournines.design.document.subject import Subject
from fournines.design.document.wording import abridged, bound, count, grouped, roles, texts
from fournines.model.cloud import Cloud
from fournines.services.offsite import options as offsite

_KINDS = {
    "rack": "A rack",
    "feed": "A power feed",
    "switch": "A switch",
    "disk": "A Ceph disk",
    "shared-disk": "A shared disk",
}
_WIDTHS = (20, 48, 32)


def blocks(subject: Subject) -> Iterator[Block]:
    yield Paragraph(
        prose(
            "Each row is the loss of one part of a healthy cloud, in the worst case: the part held the active members. "
            "Times are the timers' bounds for a successful failover, not measurements; a request may add "
            f"{subject.cloud.timers.connect:g} s for a failed connection. Services that are not named keep working. "
            "In any incident, start with `nines status`."
        )
    )
    rows: list[Sequence[Text]] = []
    alike = grouped(impacts(subject.design), lambda each: (_kind(each[0]), each[1], _actions(subject.cloud, *each)))
    for (kind, impact, actions), found in alike.items():
        parts = [loss.name for loss, _ in found]
        which = f"any of {len(parts):,}" if found[0][0].kind == "disk" else abridged(parts)
        rows.append((lines(Span(kind, "strong"), which), lines(*_effects(subject, impact)), actions))
    yield Table(("Loss", "Users see", "The operator"), rows, _WIDTHS)
    yield Table(("Other failures", "Effect", "The operator"), [[*map(prose, row)] for row in _others(subject)], _WIDTHS)


def _kind(loss: Loss) -> str:
    return f"A {roles(loss.hosts[0])} host" if loss.kind == "host" else _KINDS[loss.kind]


def _outage(outage: Outage) -> Span:
    if isinstance(outage, str):
        return Span("Down until repaired:" if outage == "repair" else "Down until the operator acts:", "bad")
    return Span(f"Up to {bound(outage)}:", "strong")


def _effects(subject: Subject, impact: Impact) -> Iterator[Text]:
    found: list[tuple[str, Outage]] = []
    if impact.guests is not None:
        evacuated = "" if isinstance(impact.guests, str) else " (restarted elsewhere, if there is capacity)"
        found.append((f"its guests{evacuated}", impact.guests))
    for name, outage in impact.services:
        if name != "guest":
            found.append((subject.design.analyses[name].visible.title, outage))
        elif outage != impact.guests:
            found.append(("running guests' I/O", outage))
    found.sort(key=lambda each: severity(each[1]), reverse=True)
    for title, services in grouped(found, lambda each: _outage(each[1])).items():
        yield title, f" {', '.join(name for name, _ in services)}."
    if not found:
        yield Span("No outage.", "good")
    if impact.blocks_fencing:
        yield "Hosts whose BMCs depend on it cannot be fenced meanwhile."


def _actions(cloud: Cloud, loss: Loss, impact: Impact) -> Text:
    # `nines lost` refuses a controller unless a majority remains.
    majority = 2 * sum("control" in host.roles for host in loss.hosts) < len(cloud.having("control"))
    waits = impact.guests == "operator" or any(outage == "operator" for _, outage in impact.services)
    keys = ["lost" if majority else "fence"] if waits else []
    if loss.kind == "host" and tuple(loss.hosts) == cloud.having("control"):
        keys.append("only-controller")
    else:
        keys.append("host-without-bmc" if loss.kind == "host" and not loss.hosts[0].bmc else loss.kind)
    return lines(*(prose(texts()["action"][key]) for key in keys))


def _others(subject: Subject) -> Iterator[tuple[str, str, str]]:
    cloud, hosts_of = subject.cloud, subject.design.hosts_of
    yield (
        "A daemon crashes",
        "It is restarted. Other members take over meanwhile, where there are any.",
        "If it recurs: `nines logs HOST SERVICE`.",
    )
    if any(host.bmc for host in cloud.hosts):
        yield "A BMC fails", "No outage, but its host cannot be fenced.", "`nines power status HOST` gives the cause."
    if hosts_of("instance-ha") and len(hosts_of("nova-compute")) > 1:
        yield (
            "A compute host dies with its BMC",
            "Its guests are not evacuated.",
            "Verify on site that it is off, then `nines lost HOST`.",
        )
    if len(controllers := cloud.having("control")) > 1:
        if len(controllers) > 2:
            effect = "A side with a majority continues, as after a host loss. The others stop accepting writes."
        elif all(host.bmc for host in controllers):
            effect = "One controller fences the other. The effect is that of losing a controller."
        else:
            effect = "Neither side has a majority or can fence the other: services stop, or risk split-brain."
        yield "The controllers are partitioned", effect, "Repair the network."
    galera = len(hosts_of("galera")) > 2 and cloud.services["galera"].strategy.alive == "majority"
    yield (
        "The site loses power",
        "Everything is down." + (" The cloud recovers by itself once all controllers are back." if galera else ""),
        "Power the hosts on."
        + (" If a controller stays dead: `nines lost HOST`, which may lose committed writes." if galera else ""),
    )
    if "backup" in cloud.services:
        yield "The database is lost", "Changes since the last nightly backup are lost.", "`nines restore`."
    elif hosts_of("galera"):
        yield "The database is lost", "Permanent: no backup is configured.", "Set `services.backup` beforehand."
    if offsite.NAME in cloud.services:
        chosen = offsite.options(cloud)
        scope = f" Only {count(len(chosen.projects), 'project')} can be restored." if chosen.projects else ""
        point = (
            f"Recovery point: the last {chosen.hour:02}:00 UTC, so up to 24 h and the duration of a backup are lost."
        )
        yield "The site or Ceph is lost", point + scope, "`nines restore --offsite`, on new hosts."
    elif hosts_of("ceph-osd"):
        yield "The site or Ceph is lost", "Permanent: there is no recovery point.", "Set `services.offsite` beforehand."
    for name, placement in cloud.services.items():
        if not placement.hosts and placement.strategy in subject.design.services[name].strategies:
            yield f"The external {name} fails", "All that depends on it is down.", "Contact its operator."
