"""The status page over HTTP and in Debian's Chromium."""

import contextlib
import http.client
import json
import os
import subprocess
import sys
import time
from dataclasses import asdict
from pathlib import Path
from unittest.mock import Mock
from urllib.parse import urlsplit
from urllib.request import urlopen

import pytest
import views
from playwright.sync_api import sync_playwright
from prometheus_client import CollectorRegistry
from test_watch_history import NOON, Clock, at, sample
from test_watch_hosts import Hosts, eventually, settled

from fournines.clients.prober.run import Beat
from fournines.ops.alerts.client import Overview
from fournines.ops.watch.alerts import AlertReader
from fournines.ops.watch.history.store import History
from fournines.ops.watch.history.timeline import Span
from fournines.ops.watch.inspector import Inspector
from fournines.ops.watch.page import formatting
from fournines.ops.watch.page.render import Page
from fournines.ops.watch.serve import Listen, served

CHROMIUM = Path("/usr/bin/chromium")
pytestmark = pytest.mark.timeout(600)
BEATS = [Beat(probe=name, interval_s=5, deadline_s=2) for name in ("token", "read", "image-read")]
MARKUP = "<img src=x><b>" + "a" * 200
_WATCH = """
import json, sys
from fournines.cli.clouds import load
from fournines.clients.probes import Api, api_probe
from fournines.ops.watch import run
from fournines.ops.watch.serve import Listen
# On busy cores, the fake server cannot keep up with all probes.
run.watchable_probes = lambda *_: [api_probe("compute-read")]
run.watch(load("lab"), Api(**json.loads(sys.argv[1])), Listen.parse(sys.argv[2]), 0.5, print)
"""


@pytest.fixture(scope="module")
def browser():
    with sync_playwright() as playwright:
        started = playwright.chromium.launch(
            executable_path=CHROMIUM, args=["--no-sandbox", "--disable-gpu"], timeout=300_000
        )
        with contextlib.closing(started):
            yield started


@pytest.fixture
def tab(browser):
    with contextlib.closing(browser.new_page()) as opened:
        opened.set_default_timeout(120_000)
        yield opened


@contextlib.contextmanager
def serving(page):
    with served(CollectorRegistry(), Listen("127.0.0.1", 0), page) as url:
        yield url.removesuffix("metrics")


def cells(tab, section, probe):
    return [text.strip() for text in tab.locator(f"#{section} [data-probe={probe}] td").all_inner_texts()]


@pytest.mark.needs("chromium")
def test_the_page_shows_hosts_probes_and_budgets(tab, tmp_path):
    history = History(tmp_path, clock := Clock())
    history.add("token", Span(NOON - 1000, NOON, True))
    history.add("token", Span(NOON - 600, NOON - 590, False))
    history.add("token", Span(at("2026-05-01T00:00"), at("2026-05-01T00:10"), False))
    history.add("read", Span(NOON - 300, NOON, False))
    seen = views.healthy_views() | {"c2": views.host(galera=views.member(ok=False, seen=MARKUP)), "c3": views.GONE}
    settled(inspector := Inspector(views.cloud(), lambda names: seen, 60, clock))
    page = Page(views.cloud(), BEATS, history, inspector, clock)
    for each in (sample(2), sample(1, "deadline"), sample(1, "status 503", probe="read")):
        page.take(each)
    requested, errors = set(), []
    tab.on("request", lambda request: requested.add(request.url))
    tab.on("console", lambda message: errors.append(message.text))
    tab.on("pageerror", lambda error: errors.append(error))
    with serving(page) as url:
        tab.goto(url)
        assert cells(tab, "probes", "token") == ["up 100 ms", "", "10 s", "16 min 40 s"]
        assert cells(tab, "probes", "read")[0] == "down status 503"
        assert tab.get_attribute("[data-probe=token] rect.down", "x") == "3000"
        assert cells(tab, "month", "token") == ["at most 4 min 9 s", "10 s", "99 %", "14 d 11 h"]
        assert cells(tab, "year", "token")[:3] == ["at most 42 min 23 s", "10 min 10 s", "61.875 %"]
        assert cells(tab, "month", "image-read")[0] == "not observed"
        assert tab.locator(".met").count() == 0
        assert "exceeded by 41 s" in tab.inner_text("#summary")
        assert tab.locator("h4 .state").all_inner_texts() == ["healthy", "degraded", "unreachable"]
        assert tab.inner_text("[data-host=c2] .unhealthy") == "galera"
        assert tab.inner_text("[data-service=galera] .state") == "degraded"
        assert MARKUP in tab.inner_text("#problems")
        for width in (360, 900, 1400):
            tab.set_viewport_size({"width": width, "height": 800})
            assert tab.evaluate("document.documentElement.scrollWidth") <= width
        tab.locator("#problems li").first.select_text()
        clock.now += 30
        tab.wait_for_selector("#probes [data-probe=token] .state.unknown")
        assert MARKUP in tab.evaluate("getSelection().toString()")
        assert (requested, errors) == ({url}, [])


@pytest.mark.needs("chromium")
def test_alerts_capacity_and_last_months_sla_report(tab, tmp_path):
    history, midnight = History(tmp_path, clock := Clock()), at("2026-05-10T00:00")
    history.add("token", Span(midnight - 500, midnight + 500, True))
    history.add("token", Span(midnight - 10, midnight + 10, False))
    history.add("read", Span(midnight + 5, midnight + 20, False))
    history.save()
    alert = {
        "severity": "page",
        "code": "X",
        "summary": MARKUP,
        "remedy": "Fix.",
        "since": "2026-06-15T11:00",
        "cause": "",
    }
    overview = Overview([alert, alert | {"cause": "c1"}], {"vcpus": {"used": 30, "limit": 40}})
    reader = AlertReader(Mock(overview=lambda: overview, history=lambda periods: [["HOST-UNREACHABLE c1"]]))
    with serving(Page(views.cloud(), BEATS, history, None, clock, reader)) as url:
        tab.set_viewport_size({"width": 360, "height": 800})
        tab.goto(url)
        assert "30 of 40 used (75 %)" in tab.inner_text("#capacity")
        assert tab.inner_text("#alerts").count(MARKUP) == 1
        assert tab.evaluate("document.documentElement.scrollWidth") <= 360
        tab.click("text=SLA report")
        tab.click("text=Previous month")
        tab.wait_for_selector("[data-service=keystone]")
        assert tab.locator("#availability td").all_inner_texts() == ["inconclusive", "97 %", "30 s", "30 d 23 h"]
        assert tab.locator("#outages td").all_inner_texts() == [
            "2026-05-09 23:59:50",
            "keystone",
            "30 s",
            "HOST-UNREACHABLE c1",
        ]
        with tab.expect_download() as download:
            tab.click("text=CSV")
        assert download.value.path().read_text().splitlines()[1:] == [
            "month,keystone,2026-05-01T00:00:00Z,2026-06-01T00:00:00Z,30,970,2677400,97,inconclusive,",
            "outage,keystone,2026-05-09T23:59:50Z,2026-05-10T00:00:20Z,30,,,,,HOST-UNREACHABLE c1",
        ]
        assert tab.goto(f"{url}report?month=2026-07").status == 400


@pytest.mark.needs("chromium")
def test_an_outage_survives_kill_9_and_the_gap_is_not_observed(tab, keystone, tmp_path):
    @contextlib.contextmanager
    def watching(listen):
        command = [sys.executable, "-uc", _WATCH, json.dumps(asdict(keystone.api())), listen]
        environment = {**os.environ, "NINES_STATE": str(tmp_path), "TMPDIR": str(tmp_path)}
        with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment, text=True) as process:
            try:
                yield next(line for line in process.stdout if line.startswith("status page")).split()[-1]
            finally:
                process.kill()

    def shows(selector):
        eventually(lambda: tab.evaluate("refresh()") or tab.locator(selector).first.is_visible() or time.sleep(0.3))

    def stored(start, end):
        return History(tmp_path / "lab/watch").spans("compute-read", int(start), int(end))

    row, began = "#probes [data-probe=compute-read]", time.time()
    with watching("127.0.0.1:0") as url:
        tab.goto(url)
        shows(f"{row} .state.up")
        keystone.become("error")
        shows(f"{row} .state.down")
        eventually(lambda: any(not span.up for span in stored(began, time.time())) or time.sleep(0.3))
    killed = time.time()
    shows("#offline")
    keystone.become("up")
    time.sleep(2)
    restarted = time.time()
    with watching(urlsplit(url).netloc):
        shows(f"{row} .state.up")
        assert tab.is_hidden("#offline")
        assert tab.locator(f"{row} rect.down").count() >= 1
        assert cells(tab, "year", "compute-read")[1] != "0 s"
        eventually(lambda: stored(restarted, time.time()) or time.sleep(0.3))
    assert stored(killed + 1, restarted) == []


def test_only_a_local_client_gets_the_page_or_causes_an_inspection(tmp_path):
    inspector = Inspector(views.cloud(), hosts := Hosts(), 60)
    with serving(Page(views.cloud(), BEATS, History(tmp_path), inspector)) as url:

        def request(method="GET", path="/", **headers):
            with contextlib.closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=60)) as connection:
                connection.request(method, path, headers=headers)
                response = connection.getresponse()
                return response.status, b"<html" in response.read()

        assert request(path="/metrics", Host="watcher.example") == (200, False)
        assert request(path="/status.json", Host="other.example") == (403, False)
        assert request(path="/health") == request(path="/metrics.txt") == (404, False)
        assert request("POST") == request("DELETE") == (405, False)
        assert request(Host="other.example") == request(Host="[") == (403, False)
        assert (inspector.running, hosts.calls) == (False, [])
        assert request() == request(Host="localhost:8000") == request(Host="[::1]:8000") == (200, True)


def test_status_json_says_unknown_until_there_is_a_result(tmp_path):
    history = History(tmp_path, clock := Clock())
    history.add("token", Span(NOON - 10, NOON, False))
    with serving(Page(views.cloud(), BEATS, history, None, clock)) as url, urlopen(f"{url}status.json") as response:
        assert response.headers["Content-Type"] == "application/json"
        found = json.load(response)
    assert (
        found["probes"]["token"]["state"] == found["hosts"]["c1"]["state"] == found["services"]["galera"] == "unknown"
    )
    assert (found["budgets"]["month"]["token"]["down_seconds"], found["alerts"]) == (10, None)


def test_the_summary_is_green_only_if_every_probe_was_observed(tmp_path):
    history = History(tmp_path, clock := Clock())
    page = Page(views.cloud(), BEATS, history, None, clock)
    history.add("token", Span(NOON - 5, NOON, False))
    green = []
    for beat in BEATS:
        history.add(beat.probe, Span(at("2026-06-01T00:00"), NOON, True))
        green.append('class="met"' in page.html().partition("</header>")[0])
    assert green == [False, False, True]


def test_figures_are_never_rounded_up():
    assert formatting.percent(99_989_999, 100_000_000) == "99.9899 %"
    assert [formatting.duration(each) for each in (0.9, 119.9, 3659)] == ["0 s", "1 min 59 s", "1 h"]


@pytest.mark.parametrize("seconds", ["-1", "9", "3601"])
def test_invalid_inspection_intervals(nines, seconds):
    result = nines("watch", "--inspect-every", seconds)
    assert result.code == 2
    assert "10 to 3600" in result.err
