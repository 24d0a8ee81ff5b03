"""The document agrees with the graph, the timers, the firewall and the checks. No predicted figure is pinned."""

import re
from html import unescape

import pytest
from design_documents import CLOUDS, MARKUP, document, many_racks, subject
from hypothesis import example, given, settings
from hypothesis import strategies as st
from markdown_it import MarkdownIt

from fournines.deploy.firewall import ruleset
from fournines.design.document.blocks import Bullets, Paragraph, Section, Table, printable, spans
from fournines.design.document.compose import section
from fournines.design.document.draw.graph import Edge, edges
from fournines.design.document.impact import impacts
from fournines.design.document.sections.capacity import capacities
from fournines.design.document.sections.services import pattern
from fournines.design.document.to_html import to_html
from fournines.design.document.to_markdown import section_markdown, to_markdown
from fournines.design.document.wording import texts
from fournines.services import catalogue

MARKDOWN = MarkdownIt("commonmark").enable(["table", "strikethrough"])


def rows(of, name):
    tables = [block for block in section(of, name).blocks if isinstance(block, Table)]
    return [["".join(span.text for span in spans(cell)) for cell in row] for table in tables for row in table.rows]


def impact(event, *cloud):
    return next(found for loss, found in impacts(subject(*cloud).design) if loss.event == event)


def cells(html):
    found = re.findall(r"<t[dh]\b[^>]*>(.*?)</t[dh]>", html, re.DOTALL)
    return [unescape(re.sub("<[^>]+>", "", cell)).strip() for cell in found]


@pytest.mark.parametrize("name", CLOUDS)
def test_every_example_is_complete_in_both_formats(name):
    of, markdown = subject(name), to_markdown(document(name))
    assert all(each.blocks for each in document(name).sections)
    assert cells(MARKDOWN.render(markdown)) == cells(to_html(document(name)))
    assert sorted(row[0] for row in rows(of, "services")) == sorted(of.cloud.services)
    assert all(f"`{each.finding.code}`" in markdown for each in of.findings)
    shown = [float(row[1].removesuffix(" %")) for row in rows(of, "prediction") if row[1].endswith(" %")]
    assert all(0 <= each.availability * 100 - figure < 1e-4 for each, figure in zip(of.predictions, shown, strict=True))


@pytest.mark.parametrize("name", ["small", "two-controllers", "racks"])
def test_exactly_the_single_points_of_failure_wait_for_a_repair(name):
    of = subject(name)
    down = {loss.event for loss, found in impacts(of.design) if "repair" in dict(found.services).values()}
    assert down == {each.finding.subject for each in of.findings if each.finding.code.startswith("SPOF-")}


def test_an_outage_is_the_longest_failover():
    timers = subject("racks").cloud.timers
    controller = dict(impact("host ctl2", "racks").services)
    assert controller["token"] == max(timers.vip_failover(), timers.database_failover())
    assert "volume-io" not in controller
    assert dict(impact("host sto9", "racks").services)["volume-io"] == timers.block_failover()
    assert dict(impact("disk d1 of sto9", "racks").services)["volume-io"] == timers.osd_failover()
    assert impact("host cmp07", "racks").guests == timers.guest_failover(34)
    assert impact("feed a", "racks").services == ()


def test_failovers_that_cannot_fence_wait_for_the_operator():
    assert impact("rack r2", "racks").guests == "operator"
    assert "nines lost" in next(row[2] for row in rows(subject("racks"), "failures") if row[0].startswith("A rack"))
    assert dict(impact("host ctl1", "two-controllers").services)["token"] == "operator"
    assert impact("switch oob-1", "racks").blocks_fencing
    assert not impact("switch r1-left", "racks").blocks_fencing


def test_a_single_dhcp_agent_is_rescheduled():
    assert "dhcp" not in dict(impact("host net1", "racks").services)
    found = impact("host net1", "racks", "services.neutron.dhcp_agents_per_network=1")
    assert dict(found.services)["dhcp"] == subject("racks").cloud.timers.network_reassigned()


def test_the_diagram_omits_only_implied_edges():
    found = edges(subject("racks").cloud)
    assert {Edge("glance", "keystone", False), Edge("keystone", "galera", False)} <= set(found)
    assert Edge("glance", "galera", False) not in found
    assert Edge("ceph-osd", "ceph", False) in found, "the path through ceph-mgr holds only for changes"


def test_every_strategy_has_its_texts():
    used = {pattern(each, strategy) for each in catalogue().values() for strategy in (*each.strategies, *each.designs)}
    assert used == set(texts()["why"]) == set(texts()["title"])
    assert {*texts()["purpose"], *texts()["detail"]} <= set(catalogue())


def test_the_alternative_is_the_strategy_not_chosen():
    assert "cinder as `active-backup`" in to_markdown(document("racks"))
    assert "cinder as `active-active`" in to_markdown(document("small"))


def test_an_external_cluster_is_a_flow():
    assert ["ceph", "the external cluster", "all hosts"] in rows(subject("research"), "ports")


def test_ports_are_those_that_the_firewalls_open():
    of = subject("hosting")
    rules = "".join(ruleset(of.cloud, host) for host in of.cloud.hosts)
    opened = re.findall(r"(tcp|udp) dport \{ ([^}]+) \} accept", rules)
    remote = section_markdown(section(of, "ports")).partition("### Within a host")[0]
    listed = set(re.findall(r"[\d-]+/(?:tcp|udp)", remote))
    assert listed == {f"{port}/{protocol}" for protocol, ports in opened for port in ports.split(", ")}


@pytest.mark.parametrize(
    ("row", "figure", "key", "code"),
    [
        (0, "without_rack", "guest_vcpus", "CAPACITY-GUESTS"),
        (2, "without_host", "stored_gigabytes", "CEPH-CAPACITY"),
        (3, "without_host", "requests_at_once", "CAPACITY-API"),
    ],
)
def test_capacity_ends_where_the_check_objects(row, figure, key, code):
    limit = int(getattr(capacities(subject("racks").design)[row], figure))
    for load in (limit, limit + 1):
        of = subject("racks", f"load.{key}={load}")
        assert (code in {each.finding.code for each in of.findings}) == (load > limit)
        assert ("short" in " ".join(rows(of, "capacity")[row])) == (load > limit)


def test_hundreds_of_hosts_stay_short(tmp_path):
    file = many_racks(tmp_path, 12)
    of, markdown = subject(file), to_markdown(document(file))
    assert len(markdown) < 1.5 * len(to_markdown(document("racks")))
    assert "9 racks, each" in markdown
    assert all(f"| cmp{rack}-[1-25] |" in markdown for rack in range(1, 13))
    (why,) = (each.finding.why for each in of.findings if each.finding.code == "CAPACITY-QUEUES")
    queues = int(re.search(r"about (\d+)", why)[1])
    assert f"estimated {queues:,} quorum queues" in markdown
    assert "plan the split now" in markdown


def test_too_many_voters_lose_only_the_prediction(tmp_path):
    markdown = to_markdown(document(many_racks(tmp_path, 11, controllers=11)))
    assert "There is no prediction: a quorum of 11 hosts" in markdown
    assert "**A rack**" in markdown


@settings(derandomize=True, deadline=None, max_examples=200)
@given(st.text("\\`*_[]()<>!&#|~-+=.:;1a \n", min_size=1).filter(str.strip))
@example(MARKUP)
@example("1. a")
@example("[a]: b")
def test_markdown_keeps_text_literal(text):
    blocks = [Paragraph(text), Bullets([text]), Table(["h"], [[text]], [100])]
    parsed = MARKDOWN.parse(section_markdown(Section("s", blocks)))
    seen = [(child.type, child.content) for token in parsed for child in token.children or ()]
    literal = printable(text).strip()
    assert seen == [("text", each) for each in ("s", literal, literal, "h", literal)]
