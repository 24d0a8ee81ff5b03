"""Each service's HA strategy, the reason for it, and the alternatives."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fournines.design.document.blocks import Block, Bullets, Heading, Paragraph, Span, Table, Text, lines, prose
from fournines.design.document.impact import agents_each, failover_s
from fournines.design.document.subject import Subject
from fournines.design.document.wording import bound, count, grouped, texts, where
from fournines.model import cells
from fournines.model.cloud import Cloud, Placement, Strategy
from fournines.model.protocols import FailsOver, LoadBalanced, PerCell
from fournines.model.strategies import ANYCAST
from fournines.services import Service, catalogue, service_as, services_in
from fournines.services.ceph import cluster as ceph
from fournines.services.protocols import Replicated


def pattern(service: Service, strategy: Strategy) -> str:
    """The key of the strategy's texts in texts.toml."""
    if strategy.supervisor == "elsewhere":
        return "external"
    if strategy.disk:
        return "disk"
    if strategy == ANYCAST:
        return "anycast"
    if strategy.moves:
        return "singleton" if strategy.failover and strategy.failover.fenced else "address"
    if strategy.alive != "any":
        return "quorum" if strategy.alive == "majority" else "replicated"
    if strategy.reach == "members":
        return "vrrp" if strategy.failover else "spread"
    return "local" if strategy.reach == "local" else "balanced" if LoadBalanced.of(service).endpoints else "standby"


def blocks(subject: Subject) -> Iterator[Block]:
    cloud = subject.cloud
    yield Paragraph(
        prose(
            "Services are grouped by strategy. The tolerated losses and the failover bounds are those of the "
            "service itself, without its dependencies. To try an alternative, run "
            "`nines predict --set services.NAME.strategy=STRATEGY`."
        )
    )
    groups = grouped(cloud.services.values(), lambda each: pattern(catalogue()[each.name], each.strategy))
    for key, title in texts()["title"].items():
        if key not in groups:
            continue
        yield Heading(title)
        yield Paragraph((Span("Why:", "strong"), " ", texts()["why"][key]))
        columns = {"external": 2, "local": 3}.get(key, 5)
        yield Table(
            ("Service", "Purpose", "Hosts", "Can lose", "Failover")[:columns],
            [_row(cloud, each)[:columns] for each in groups[key]],
            {2: (21, 79), 3: (21, 40, 39), 5: (21, 29, 20, 12, 18)}[columns],
        )
        if details := [f"{each.name}: {text}" for each in groups[key] if (text := " ".join(_details(cloud, each)))]:
            yield Bullets(details)
        options = [text for each in groups[key] for text in _alternatives(cloud, each)]
        none = f" none in nines. {texts()['unoffered'].get(key, '')}"
        yield Paragraph((Span("Alternatives:", "strong"), "" if options else none))
        if options:
            yield Bullets(options)


def _row(cloud: Cloud, placement: Placement) -> Sequence[Text]:
    head = placement.name, texts()["purpose"].get(cells.service_of(placement.name), "")
    if not placement.hosts:
        return head
    spread = service_as(cloud, placement.name, Replicated).spread(cloud)
    spare = min(spread.spare, agents_each(cloud).get(placement.name, len(placement.hosts)) - 1)
    if not spread.spare:
        return *head, where(cloud, placement.hosts), Span("no host", "bad"), "not possible"
    failover: Text = "re-election" if placement.strategy.alive == "majority" else "automatic"
    if placement.strategy.reach == "vip" and placement.endpoints:
        failover = "by HAProxy"
    if placement.failover:
        daemon = failover_s(cloud, placement.failover, daemon=True)
        manual = placement.failover.fenced and not all(host.bmc for host in placement.hosts)
        failover = lines(
            ("host: ", Span("manual", "bad") if manual else bound(failover_s(cloud, placement.failover))),
            f"daemon: {bound(daemon)}" if daemon else "",
        )
    return *head, where(cloud, placement.hosts), count(spare, spread.domain), failover


def _details(cloud: Cloud, placement: Placement) -> Iterator[str]:
    service = services_in(cloud)[placement.name]
    if placement.strategy.supervisor == "pacemaker" and not placement.strategy.moves:
        yield "Pacemaker keeps the daemons running, and restarts one that does not serve."
    elif placement.strategy != service.strategies[0]:
        if placement.hosts:
            yield f"The cloud file chooses this instead of the default, {service.strategies[0].name}."
    elif placement.name in texts()["detail"]:
        yield texts()["detail"][placement.name]
    if placement.strategy.disk:
        yield "The disk is shared." if placement.options.get("disk") == "shared" else "DRBD replicates the disk."
    if placement.name == "ceph-osd" and placement.hosts:
        chosen = ceph.options(cloud)
        yield f"{count(chosen.size, 'replica')}, one per {chosen.failure_domain}. I/O needs {chosen.min_size} of them."
    if placement.name == "glance" and "ceph-osd" not in cloud.services:
        yield "Without Ceph, each image is stored on one controller and is unavailable while that one is down."
    if placement.name == "corosync" and len(placement.hosts) == 2 and not placement.tie_breaker:
        yield "One of the two members continues alone, so only fencing prevents split-brain."
    if agents := agents_each(cloud).get(placement.name):
        yield f"Each {'router' if placement.name == 'neutron-l3' else 'network'} is on {count(agents, 'host')}."
    if placement.tie_breaker:
        yield f"{placement.tie_breaker.name} is a tie-breaker: it votes, but serves no requests."
    if not placement.built:
        yield "nines can check and predict this, but not build it."


def _alternatives(cloud: Cloud, placement: Placement) -> Iterator[Text]:
    service = services_in(cloud)[placement.name]
    for strategy in (*service.strategies, *FailsOver.of(service).designs):
        if strategy.name == placement.strategy.name or (cloud.cells and PerCell.of(service).per_cell):
            continue
        key = pattern(service, strategy)
        if key == "external" and strategy in FailsOver.of(service).designs:
            yield prose(f"{placement.name} as `external`: together with the cluster that it belongs to.")
            continue
        failover = None if key == "external" else strategy.failover or FailsOver.of(service).failover
        yield prose(
            f"{placement.name} as `{strategy.name}`: {texts()['tradeoff'].get(key, 'runs on hosts of this cloud')}."
            + (f" A host failover takes up to {bound(failover_s(cloud, failover))}." if failover else "")
            + (" nines can predict this, but not build it." if strategy in FailsOver.of(service).designs else "")
        )
