"""What a tenant's alarm may read."""

import re
import secrets
import subprocess
from functools import lru_cache

TYPES = ("prometheus", "composite")
MAX_QUERY = 2000
_MARK = f"scope_{secrets.token_hex()}"
"""Stands for `project`, since promtool would replace a query's own matchers of that label."""


def _with_mark(query: str) -> "subprocess.CompletedProcess[str]":
    # The space keeps promtool from reading `@NAME` as a file of arguments.
    argv = ["promtool", "--experimental", "promql", "label-matchers", "set", "--", f" {query}", _MARK, _MARK]
    return subprocess.run(argv, capture_output=True, text=True, errors="replace", timeout=30, check=False)


@lru_cache(20_000)
def _parsed(query: str) -> tuple[str, str]:
    """The marked query, or else the error. Raises OSError if promtool is to blame."""
    first = _with_mark(query)
    if first.returncode == 1 and "parse error" in first.stderr:
        return "", first.stderr.strip()
    second = _with_mark(first.stdout)
    if first.returncode or second.returncode not in (0, 1):
        raise OSError(f"promtool: {first.stderr or second.stderr}")
    return (first.stdout.strip(), "") if second.stdout == first.stdout else ("", "it changes when it is formatted")


def scoped(query: str, project: str) -> str:
    """The PromQL query, limited to one project's series. Raises ValueError for an invalid one.

    Invariant: Prometheus' own parser has found the added matcher in each selector of the result. Matchers are ANDed,
    so the query's own can only narrow it.
    """
    if not re.fullmatch(r"[\w-]+", project, re.ASCII):
        raise ValueError("the alarm belongs to no project")
    if not 0 < len(query := query.strip()) <= MAX_QUERY:
        raise ValueError(f"a query has 1 to {MAX_QUERY} characters")
    marked, error = _parsed(query)
    if error:
        raise ValueError(f"invalid PromQL: {error}")
    return marked.replace(f'{_MARK}="{_MARK}"', f'project="{project}"')
