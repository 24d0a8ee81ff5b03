"""The collectors' files, and their search."""

import json
import sys
from types import SimpleNamespace

import pytest
from edited_cloud import edited

from fournines.ops.logs import search, text
from fournines.services.logs.onhost.rotate_logs import rotate


def test_a_dead_hosts_traceback_is_read_once_from_the_collectors(tmp_path, monkeypatch):
    cloud = edited("services.logs={}")
    dead, prefix = cloud.hosts[-1], "2027-01-03 09:00:00.123 77 ERROR nova "
    wanted = [f"{prefix}[req-1] failed", f"{prefix}frame", f"{prefix}frame", f"{prefix}mysql://u:password@h"]
    entries = [json.dumps({"time": 5, "unit": "u", "program": "p", "message": each}) for each in (*wanted, "req-2")]
    (tmp_path / "journal").mkdir()
    (tmp_path / f"journal/{dead.management}_1.log").write_text("\n".join([*entries, '{"ti']))
    monkeypatch.setattr(search, "FOLDER", str(tmp_path))
    fleet = {
        host.name: SimpleNamespace(name="host", argv=lambda words: [sys.executable, *words[2:]]) for host in cloud.hosts
    }
    fleet[dead.name] = fleet[cloud.hosts[0].name] = SimpleNamespace(name="host", argv=lambda _: ["false"])
    query = search.Query(patterns=["req-1"], until=9, limit=9, tracebacks=True)
    found = search.search(cloud, fleet, [dead.name], query)
    assert [each.message for each in found.entries] == [each.replace("password", "***") for each in wanted]
    assert (found.collected, found.missing) == ([dead.name], {})
    assert [*search.search(edited(), fleet, [dead.name], query).missing] == [dead.name]


def test_a_flood_evicts_only_its_own_hosts_oldest_files(tmp_path):
    for number, host in enumerate("qq" + "f" * 20):
        (tmp_path / f"{host}.log").write_text(f"{number:10}")
        rotate(tmp_path, 10, 50)
    assert sorted(int(path.read_text()) for path in tmp_path.iterdir()) == [0, 1, 19, 20, 21]


def test_times_are_utc_and_text_cannot_drive_the_terminal():
    assert [text.parse_time(each, 9000) for each in ("90m", "1970-01-01T01:00", "1970-01-01T02:00+01:00")] == [3600] * 3
    entry = search.Entry(0, "c1", "nova.service", "", "é\x1b[2J\n")
    assert text.line(entry, audit=False) == r"1970-01-01T00:00:00.000Z c1 nova: é\x1b[2J"


@pytest.mark.parametrize("ids", ["None req-1", "req-1 req-2"])
def test_one_requests_lines_do_not_repeat_its_context(ids):
    message = f"2027-01-03 09:00:00.123 77 ERROR nova.compute [{ids} user project - - default default] [a: 1] failed"
    entry = search.Entry(0, "g1", "nova.service", "", message)
    assert text.line(entry, audit=False, context=False).endswith(" g1 nova: ERROR nova.compute [a: 1] failed")
    assert f"[{ids} user project" in text.line(entry, audit=False)


@pytest.mark.parametrize("words", ["--request 12", "--resource vm", "--grep (", "--since noon", "--follow"])
def test_bad_arguments_are_named(nines, words):
    done = nines("logs", *words.split())
    assert (done.code, words.split()[0] in done.err) == (2, True)
