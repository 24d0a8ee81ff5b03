"""Galera's arbitrator (garbd) on the `tie_breaker` host. It votes and sees all replication, but stores nothing."""

from __future__ import annotations

import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.ports import Port
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource, Unit, User
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Certificate
from fournines.services.galera import service as galera
from fournines.services.protocols import Networked, Provisioned
from fournines.services.render import QUORUM_PRIORITY, restart_after, server_unit
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

_PROGRAM = "/usr/local/lib/fournines/galera_arbitrator.py"
_CONF = "/etc/fournines/garbd.json"
_PEM = "/etc/fournines/garbd.pem"
_UNIT = "/etc/systemd/system/garbd.service"


class Garbd(Scheduled, Provisioned, Networked):
    name = "garbd"
    arbitrates = "galera"
    strategies = (LOCAL,)
    needs = (Needs("galera", "any", soft=True, first=True),)
    packages = ("galera-arbitrator-4",)
    masked = ("garb.service",)
    ports = (Port(galera.REPLICATION_PORT),)
    log_units = ("garbd.service",)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        members = [each.management for each in cloud.services["galera"].hosts]
        authority = authority_file(cloud)
        # Without socket.ssl, garbd ignores the other TLS options.
        options = ["socket.ssl=yes", *galera.group_options(cloud.timers, authority, _PEM), "pc.recovery=FALSE"]
        options += [f"gmcast.listen_addr=ssl://{host.management}:{galera.REPLICATION_PORT}"]
        argv = ["/usr/bin/garbd", "--name", host.name, "--group", cloud.name]
        argv += ["--address", f"gcomm://{','.join(members)}", "--options", ";".join(options)]
        yield User(name="garbd")
        for certificate in self.certificates(cloud, host):
            yield pem_file(vault, certificate, owner="garbd")
        yield File(path=_PROGRAM, content=on_host("galera_arbitrator.py"))
        yield File(path=_CONF, content=json.dumps({"members": members, "argv": argv}, indent=1) + "\n")
        yield File(path=_UNIT, content=_unit())
        yield Unit(name="garbd.service", reads=(_PROGRAM, _CONF, _UNIT), reload_reads=(_PEM, authority))

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        yield Certificate(f"garbd-{host.name}", (host.management, host.name), _PEM, None, renewed=False)

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Command(awaits="garbd to join the primary component", argv=("python3", "-IS", _PROGRAM, "check", _CONF))


def _unit() -> str:
    return server_unit(
        "Galera arbitrator",
        ("User", "garbd"),
        ("RuntimeDirectory", "garbd"),
        ("WorkingDirectory", "/run/garbd"),
        ("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} run {_CONF}"),
        ("ExecReload", "/bin/kill -HUP $MAINPID"),
        QUORUM_PRIORITY,
        ("TimeoutStopSec", "15"),
        *restart_after("1"),
    )
