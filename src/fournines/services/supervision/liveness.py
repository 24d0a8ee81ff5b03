"""Restarts hung daemons that have no redundancy on their host (`onhost/liveness.py`).

Nothing can route around a host's own Open vSwitch, proxies, cache or agent, and systemd only notices when they exit. A
service opts in through `Supervised.liveness_probe`.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine, implementing
from fournines.services.openstack.patches import digests
from fournines.services.protocols import Monitored, Supervised
from fournines.services.render import REQUEST_PATH_PRIORITY, restart_after, unit
from fournines.services.supervision import vulnerable_packages
from fournines.state import Vault

_UNIT = "liveness.service"
_PROGRAM = "/usr/local/lib/fournines/liveness.py"
_CONF = "/etc/fournines/liveness.json"


class Liveness(Monitored):
    """Facts: see `digests.facts`. They are reported here because this service runs on every OpenStack host."""

    name = "liveness"
    roles = ("control", "network", "compute", "cell", "storage")
    strategies = (LOCAL,)
    packages = ()
    log_units = (_UNIT,)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        here = (each for each in implementing(cloud, Supervised) if host in each.placement.hosts)
        pulses = {service.log_units[0]: asdict(service.liveness_probe) for service in here if service.liveness_probe}
        for pulse in pulses.values():
            pulse["address"] = pulse["address"].replace("{management}", str(host.management))
        path = f"/etc/systemd/system/{_UNIT}"
        yield File(path=_PROGRAM, content=on_host("liveness.py"))
        yield File(path=_CONF, content=json.dumps(pulses, indent=1) + "\n")
        yield File(path=path, content=_unit(cloud))
        yield Unit(name=_UNIT, reads=(_PROGRAM, _CONF, path))

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Command(awaits="liveness.service to be active", argv=("systemctl", "is-active", _UNIT))

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return digests.facts(self.name, cloud, host, versions_of=vulnerable_packages.FIXES)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        yield from digests.status_lines(facts[self.name])
        yield from vulnerable_packages.status_lines(cloud, facts[self.name])


def _unit(cloud: Cloud) -> str:
    return unit(
        "Starts this host's switch, proxies and cache again when they hang",
        unit=[("StartLimitIntervalSec", "0")],
        service=[
            ("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM}"),
            ("Environment", f"LIVENESS_INTERVAL={cloud.timers.liveness_interval:g}"),
            ("StandardInput", f"file:{_CONF}"),
            *restart_after("1"),
            REQUEST_PATH_PRIORITY,
        ],
    )
