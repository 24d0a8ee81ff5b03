"""Every acknowledged database write is on every Galera member.

Each member is queried directly: the APIs read from one member and would hide a loss on another. An external
database is queried at its one address, from each controller.
"""

from __future__ import annotations

from fournines.clients.probes import catalogue
from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.drills.rows import ids
from fournines.errors import HostError
from fournines.parallel import parallel
from fournines.services.openstack.common import database


class AcknowledgedWrites(Audit):
    name = "acknowledged-writes"

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        wanted = {name: set(acks) for name, acks in evidence.acknowledged.items() if catalogue()[name].rows}
        count = sum(map(len, wanted.values()))
        probes = [catalogue()[name] for name in wanted]
        members = [host.name for host in database.hosts(evidence.cloud)]
        lost: list[str] = []
        unreachable: list[str] = []

        def query(name: str) -> dict[str, set[str]] | HostError:
            try:
                return ids(evidence.fleet[name], probes)
            except HostError as error:
                return error

        answers = dict(zip(members, parallel(query, members), strict=True))
        for name, answer in answers.items():
            if isinstance(answer, HostError):
                unreachable.append(f"{name} ({answer.message.splitlines()[-1][:120]})")
                continue
            for probe in wanted:
                if missing := wanted[probe] - answer[probe]:
                    lost.append(f"{len(missing)} of {probe} on {name}, such as {min(missing)}")
        if lost:
            return "fail", f"lost writes, out of {count} acknowledged: {'; '.join(lost)}"
        if unreachable:
            return "unknown", f"could not check {', '.join(unreachable)}"
        if idle := [probe for probe in wanted if not wanted[probe]]:
            return "unknown", f"nothing to check: no write of {', '.join(idle)} was acknowledged"
        if not wanted:
            return "unknown", "nothing to check: no write probe ran"
        where = "the external database" if database.external_server(evidence.cloud) else ", ".join(members)
        where = "the active database" if evidence.cloud.services["galera"].strategy.disk else where
        return "ok", f"all {count} writes of {len(wanted)} probes are on {where}"
