"""Runs range queries on the local Prometheus, and prints their results run-length encoded.

    usage_query.py URL < [[query, start, end, step]]

A query is evaluated at each multiple of its step whose interval overlaps the range. The output has a list of
[labels, [[start, end, value]]] for each query.
"""

import json
import sys
import urllib.error
import urllib.parse
import urllib.request
from typing import Any

_PAGE = 120
"""Steps in one request, which bounds the memory on both sides."""


def spans(url: str, query: str, start: int, end: int, step: int) -> list[Any]:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    found: dict[tuple[tuple[str, str], ...], list[list[float]]] = {}
    for first in range(start // step * step, end, step * _PAGE):
        form = {"query": query, "start": first, "end": min(first + step * _PAGE, end) - 1, "step": step}
        with opener.open(f"{url}/api/v1/query_range", urllib.parse.urlencode(form).encode(), timeout=60) as response:
            result = json.load(response)["data"]["result"]
        for series in result:
            runs = found.setdefault(tuple(sorted(series["metric"].items())), [])
            for at, value in series["values"]:
                if runs and runs[-1][1:] == [at, float(value)]:
                    runs[-1][1] = min(end, at + step)
                else:
                    runs.append([max(start, at), min(end, at + step), float(value)])
    return [[dict(labels), runs] for labels, runs in found.items()]


if __name__ == "__main__":
    try:
        print(json.dumps([spans(sys.argv[1], *each) for each in json.load(sys.stdin)]))
    except urllib.error.HTTPError as error:
        sys.exit(f"Prometheus answers {error.code}: {error.read()[:200].decode(errors='replace')}")
    except OSError as error:
        sys.exit(f"Prometheus does not answer: {error}")
