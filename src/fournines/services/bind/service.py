"""BIND: an authoritative name server on each controller of a cloud with Designate.

Each is a secondary of every designate-mdns, and keeps its zones on disk, so it answers without the control plane. It
learns which zones exist from a catalog zone (RFC 9432). With `rndc addzone`, a server that was down, or is new, would
never learn of the zones that were created or deleted without it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Literal

from pydantic import Field

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.ports import Port
from fournines.model.protocols import ConfigError, Scheduled, Validated
from fournines.model.resources import Absent, File, Resource, Unit
from fournines.model.steps import Command, OkToStop
from fournines.model.strategies import SPREAD
from fournines.model.visible import Visible
from fournines.programs import on_host
from fournines.services import FactsByHost, Options, StatusLine
from fournines.services.facts import EMPTY, Facts
from fournines.services.protocols import Drainable, Monitored, Networked, Predicted, Supervised
from fournines.services.render import REQUEST_PATH_PRIORITY, restart_after, server_unit, template
from fournines.state import Vault

MDNS_PORT = 5354
CATALOG = "catalog.fournines.internal."
PORT = 53
CANARY, CANARY_ADDRESS = "canary.fournines.internal.", "192.0.2.1"
"""A zone that the deployment creates, and the A record at its apex, for probes and checks. Nothing connects to it."""
_GRACE_S = 60
"""Added to the refresh interval before a missing change is a problem."""
_CONF = "/etc/bind/fournines.conf"
_UNIT = "/etc/systemd/system/named.service"


class BindOptions(Options):
    network: Literal["management", "external", "public"] | None = None
    """The network on which clients query the controllers' own addresses. Default: that of the public API."""
    refresh_seconds: int = Field(default=300, ge=10, le=3600)
    """How often a server compares each zone with Designate, in case it has missed a NOTIFY."""
    responses_per_second: int = Field(default=200, ge=0, le=1000)
    """Limit on identical UDP responses to one /24 network. 0: no limit."""


class BindFacts(Facts):
    zones: int = 0
    """How many were compared with the database."""
    behind: Mapping[str, int] = EMPTY
    """Zone -> the age in seconds of a change that the server lacks."""


class Bind(Scheduled, Validated, Networked, Supervised, Monitored, Drainable, Predicted):
    name = "bind"
    by_default = False
    strategies = (SPREAD,)
    visible = (Visible("dns", "DNS queries", "dns", (Needs("bind"),), before="dashboard"),)
    packages = ("bind9", "python3-dnspython")
    options = BindOptions
    log_units = ("named.service",)
    leaves = ()

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return self.name in chosen or "designate" in chosen

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        if "designate" not in cloud.services:
            text = "services.bind: it serves only Designate's zones; add `designate: {}` under services, or remove it"
            yield ConfigError(("services", self.name), text)
        name = network(cloud)
        if lacking := [host.name for host in cloud.services[self.name].hosts if name not in host.addresses]:
            yield ConfigError(
                ("services", self.name, "network"),
                f"services.bind.network: no address on the {name} network for {', '.join(lacking)}; give each "
                "controller one, or choose another network",
            )

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        reach = "routed" if network(cloud) == "management" else "everybody"
        return Port(PORT, "udp", reach), Port(PORT, "tcp", reach)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        # named tries its primaries in order, and waits long for a silent one. Its own host is never silent.
        primaries = sorted(cloud.services["designate"].hosts, key=lambda each: each.name != host.name)
        conf = template(
            "named.conf.j2",
            addresses=_listening(cloud, host),
            primaries=[each.management for each in primaries],
            port=MDNS_PORT,
            catalog=CATALOG,
            options=_options(cloud),
        )
        yield File(path=_CONF, content=conf)
        # This alias of Debian's unit would prevent ours from being enabled.
        yield Absent(path="/etc/systemd/system/bind9.service")
        yield File(path=_UNIT, content=_unit())
        yield Unit(name="named.service", reads=(_CONF, _UNIT))

    def health(self, cloud: Cloud, host: Host) -> Command:
        return _check("named to respond", "responds", CANARY, *_listening(cloud, host))

    def ok_to_stop(self, cloud: Cloud, host: Host) -> OkToStop:
        """A restarted server responds before it has loaded the catalog's zones."""
        hosts = cloud.services[self.name].hosts
        others = [each.management for each in hosts if each.name != host.name and each.name not in cloud.away]
        return OkToStop(host=host.name, check=_check("the other name servers' zones", "serves", CANARY, *others))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return _check("the serials of the zones", "facts", host.management)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        for host, found in BindFacts.by_host(facts[self.name]).items():
            if zones := [zone for zone, age in found.behind.items() if age > catch_up_s(cloud)]:
                listed = ", ".join(zones[:3]) + (" and others" if zones[3:] else "")
                yield StatusLine(f"bind on {host} lacks changes to {listed}", trouble=True, code="DNS-ZONES-STALE")


def network(cloud: Cloud) -> str:
    """The network on which clients query the servers."""
    return _options(cloud).network or next((each.network for each in cloud.public_vips), "management")


def addresses(cloud: Cloud) -> dict[str, str]:
    """Host -> the address that clients query. Empty in a cloud without name servers."""
    hosts = cloud.services[Bind.name].hosts if Bind.name in cloud.services else ()
    return {host.name: str(host.addresses[network(cloud)]) for host in hosts}


def catch_up_s(cloud: Cloud) -> int:
    """The time in which a server gets a change whose NOTIFY it has missed."""
    return _options(cloud).refresh_seconds + _GRACE_S


def _options(cloud: Cloud) -> BindOptions:
    return BindOptions.model_validate(cloud.services[Bind.name].options)


def _listening(cloud: Cloud, host: Host) -> list[str]:
    return list(dict.fromkeys((host.management, addresses(cloud)[host.name])))


def _check(awaits: str, *words: str) -> Command:
    return Command(awaits=awaits, argv=("python3", "-I", "-", *words), stdin=on_host("bind_check.py"))


def _unit() -> str:
    return server_unit(
        "BIND name server",
        ("Type", "notify"),
        # Two threads, so that a flood of queries cannot take all of a controller's cores.
        ("ExecStart", f"/usr/sbin/named -f -4 -n 2 -u bind -c {_CONF}"),
        REQUEST_PATH_PRIORITY,
        ("TimeoutStopSec", "20"),
        *restart_after("1"),
    )
