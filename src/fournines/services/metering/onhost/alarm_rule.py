"""What a tenant's alarm may read, and where it may send."""

import re
from collections.abc import Iterable
from ipaddress import ip_address, ip_network

TYPES = ("prometheus", "composite")
MAX_QUERY = 2000
_NAME = r"[A-Za-z_][A-Za-z0-9_]*"
_STRING = r""""(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'"""
_MATCHER = rf"{_NAME}\s*(?:=~|!~|!=|=)\s*(?:{_STRING})\s*"
_DURATION = r"(?:\d+(?:ms|[smhdwy]))+"
_KEYWORDS = (
    "and|or|unless|atan2|bool|offset|group_left|group_right|project|resource|resource_name"
    "|sum|min|max|avg|group|stddev|stdvar|count|count_values|bottomk|topk|quantile"
)
_TOKEN = re.compile(
    rf"(?:(?P<metric>ceilometer_\w+)(?:\s*\{{\s*(?P<matchers>(?:{_MATCHER},\s*)*(?:{_MATCHER})?)\}})?"
    rf"|(?:{_KEYWORDS})\b|{_NAME}\s*\(|{_STRING}|\[{_DURATION}(?::(?:{_DURATION})?)?\]|{_DURATION}\b"
    r"|(?:\d+(?:\.\d+)?|\.\d+)(?:[eE][-+]?\d+)?\b|[=!<>]=|[-+*/%^<>(),])\s*",
    re.ASCII,
)


def scoped(query: str, project: str) -> str:
    """The PromQL query, limited to one project's series. Raises ValueError for anything that is not understood.

    Invariant: each selector that can match a stored series has the matcher `project="PROJECT"`. Only whole, known
    tokens pass, with spaces between them. Braces pass only after a metric's name, and any other name only as a keyword,
    a label or a call. Matchers are ANDed, so the query's own can only narrow the result.
    """
    if not re.fullmatch(r"[\w-]+", project, re.ASCII):
        raise ValueError("the alarm belongs to no project")
    query = query.strip()
    if not 0 < len(query) <= MAX_QUERY:
        raise ValueError(f"a query has 1 to {MAX_QUERY} characters")
    tokens: list[str] = []
    at = 0
    while at < len(query):
        if not (token := _TOKEN.match(query, at)):
            raise ValueError(
                f"unsupported PromQL at {query[at : at + 30]!r}: select metrics by a name that starts with ceilometer_,"
                " and group by project, resource or resource_name"
            )
        metric, at = token["metric"], token.end()
        tokens.append(f'{metric}{{project="{project}",{token["matchers"] or ""}}}' if metric else token[0].strip())
    return " ".join(tokens)


def may_call(address: str, port: int, rules: Iterable[tuple[str, int, bool]]) -> bool:
    """Whether a webhook may connect there. The first of the (network, port or 0 for any, verdict) that matches decides.

    Invariant: without a rule, only a public unicast address passes, however it is written.
    """
    target = ip_address(address)
    target = getattr(target, "ipv4_mapped", None) or target
    verdicts = (verdict for network, only, verdict in rules if only in (0, port) and target in ip_network(network))
    return next(verdicts, target.is_global and not target.is_multicast)
