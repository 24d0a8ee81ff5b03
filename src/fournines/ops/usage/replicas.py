"""Reads the Prometheus replicas, through a program on their hosts."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence

from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet, run
from fournines.ops.usage.spans import Level, Span
from fournines.parallel import parallel
from fournines.programs import on_host
from fournines.services.metering.prometheus import URL

Query = tuple[str, int]
"""PromQL, and its step in seconds."""
Series = list[tuple[Mapping[str, str], list[Level]]]


class Replicas:
    """A replica that fails is not asked again."""

    def __init__(self, hosts: Fleet) -> None:
        self._hosts = hosts
        self.unreachable: dict[str, str] = {}

    @property
    def names(self) -> list[str]:
        return [name for name in self._hosts if name not in self.unreachable]

    def ask(self, queries: Mapping[str, Sequence[Query]], window: Span) -> dict[str, dict[Query, Series]]:
        """The results of the replicas that answer. Raises NinesError when none is left."""
        asked = [name for name in self.names if queries.get(name)]
        answers = parallel(lambda name: self._ask(name, queries[name], window), asked)
        if not self.names:
            reasons = "".join(f"\n  {name}: {why}" for name, why in sorted(self.unreachable.items()))
            remedy = "see nines status and nines logs HOST prometheus"
            raise NinesError(f"no Prometheus replica answers:{reasons}", remedy, code="USAGE-NO-REPLICA")
        return {name: answer for name, answer in zip(asked, answers, strict=True) if answer}

    def _ask(self, name: str, queries: Sequence[Query], window: Span) -> dict[Query, Series]:
        argv = ("python3", "-ISc", on_host("usage_query.py"), URL)
        request = json.dumps([(query, *window, step) for query, step in queries])
        try:
            results = json.loads(run(self._hosts[name], argv, stdin=request, timeout=900))
        except HostError as error:
            last_line = error.message.removeprefix(f"{name}: ").splitlines()[-1]
            self.unreachable[name] = "timed out" if error.code == "HOST-COMMAND-TIMEOUT" else last_line
            return {}
        return {
            query: [(labels, [(start, end, value) for start, end, value in levels]) for labels, levels in result]
            for query, result in zip(queries, results, strict=True)
        }
