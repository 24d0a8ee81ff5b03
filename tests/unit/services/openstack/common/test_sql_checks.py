"""Splitting the output of one database client among a batch of queries."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from fournines.programs import on_host
from fournines.services.openstack.common.onhost.sql_checks import MARK

MARIADB = f"""#!/bin/sh
# Like the real client with --force: rows by statement, and an error with its line number.
cat >"$(dirname "$0")/queries"
printf '%s\\n' '{MARK}' 2 '{MARK}' '{MARK}' 1:30.0 '{MARK}' 1:29.0
echo "ERROR 1146 (42S02) at line 2: Table 'fournines.migration' doesn't exist" >&2
"""
DPKG = """#!/bin/sh
echo "nova-common 1:30.0"
"""
WANTED = (
    {"query": "SELECT count(*)\nFROM t", "answer": "2"},
    {"query": "SELECT version FROM fournines.migration", "package": "nova-common"},
    {"query": "SELECT 3", "package": "nova-common"},
    {"query": "SELECT 4", "package": "nova-common"},
)


@pytest.fixture
def programs(tmp_path: Path) -> Path:
    for name, text in (("mariadb", MARIADB), ("dpkg-query", DPKG)):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    return tmp_path


def answers(programs: Path, *wanted: object) -> list[list[object]]:
    argv = [sys.executable, "-ISc", on_host("sql_checks.py")]
    environment = {"PATH": f"{programs}:/usr/bin:/bin"}
    ran = subprocess.run(argv, input=json.dumps(wanted), capture_output=True, text=True, check=True, env=environment)
    return json.loads(ran.stdout)


def test_each_query_gets_its_own_rows_and_errors(programs: Path) -> None:
    missing = "ERROR 1146 (42S02)"
    assert answers(programs, *WANTED) == [[True, "2"], [False, missing], [True, "1:30.0"], [False, "1:29.0"]]
    queries = (programs / "queries").read_text().splitlines()
    assert queries[0] == f"SELECT '{MARK}'; SELECT count(*) FROM t;", "errors are matched by line number"
    assert len(queries) == 4


def test_any_row_matches_without_an_expected_answer(programs: Path) -> None:
    checks = [{"query": query} for query in ("SELECT 2", "SELECT 1 FROM missing", "SELECT 3", "SELECT 4")]
    assert [ok for ok, _ in answers(programs, *checks)] == [True, False, True, True]


def test_all_queries_fail_when_the_database_is_down(programs: Path) -> None:
    (programs / "mariadb").write_text("#!/bin/sh\necho 'ERROR 2002 (HY000): cannot connect' >&2; exit 1\n")
    assert answers(programs, *WANTED[:2]) == [[False, "ERROR 2002 (HY000): cannot connect"]] * 2


def test_a_missing_package_matches_nothing(programs: Path) -> None:
    (programs / "dpkg-query").write_text("#!/bin/sh\nexit 1\n")
    assert [ok for ok, _ in answers(programs, *WANTED)] == [True, False, False, False]
