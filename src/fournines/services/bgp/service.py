"""FRR and the daemon of `onhost/anycast.py`, on the controllers of a cloud whose HAProxy has `strategy: anycast`."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from ipaddress import IPv4Address

from pydantic import Field

from fournines.errors import NinesError
from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.networks import LAB_ASN, lab_router
from fournines.model.ports import Port
from fournines.model.protocols import ConfigError, Scheduled, Validated
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.spec import fields
from fournines.model.steps import Command, Disruption, PreflightCheck
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import FactsByHost, Options, StatusLine
from fournines.services.bgp.onhost import anycast, anycast_ring
from fournines.services.external import read_password
from fournines.services.facts import EMPTY, Facts
from fournines.services.haproxy.service import HEALTH_PORT
from fournines.services.protocols import Drainable, Monitored, Networked, Overridable, Supervised
from fournines.services.render import QUORUM_PRIORITY, daemon, restart_after, template, unit
from fournines.state import Vault

_FRR, _UNIT = "frr.service", "anycast.service"
_FRR_CONF, _FRR_DAEMONS = "/etc/frr/frr.conf", "/etc/frr/daemons"
_FRR_DROP_IN = f"/etc/systemd/system/{_FRR}.d/fournines.conf"
_PROGRAM, _CONF = "/usr/local/lib/fournines/anycast.py", "/etc/fournines/anycast.json"
_COMMAND = f"/usr/bin/python3 -IS {_PROGRAM} {_CONF}"
_BFD_PORT = 3784
# bgpd only connects, and no daemon has a TCP console.
_DAEMONS = """bgpd=yes
bfdd=yes
vtysh_enable=yes
zebra_options="-P 0"
mgmtd_options="-P 0"
staticd_options="-P 0"
bgpd_options="-P 0 -p 0"
bfdd_options="-P 0"
watchfrr_options="--timeout=20 --min-restart-interval=5 --max-restart-interval=20"
MAX_FDS=1024
"""
_ROUTE = """ip route get "$1" 2>/dev/null | grep -qF " src $2 " && exit 1
echo "$0 does not route the VIP $1 through the management network"
"""


class BgpOptions(Options):
    asn: int = Field(default=65001, ge=1, le=4_294_967_294)
    """The controller's AS number. The routers need another: sessions are eBGP."""
    peers: tuple[IPv4Address, ...] = ()
    """The routers, in the controller's management subnet. Default: that subnet's gateway."""
    password_file: fields.Path | None = None
    """A file with the sessions' TCP MD5 password."""


class BgpFacts(Facts):
    sessions: Mapping[str, str] = EMPTY
    """Router -> the state of the BGP session."""
    bfd: Mapping[str, str] = EMPTY
    announcement: str = ""
    """`preferred`, `backup` or `withdrawn`."""


class Bgp(Scheduled, Overridable, Validated, Networked, Supervised, Monitored, Drainable):
    name = "bgp"
    on_demand = True
    strategies = (LOCAL,)
    needs = (Needs("pacemaker", "majority"),)
    packages = ("frr",)
    ports = (Port(_BFD_PORT, "udp", "management"), Port(anycast_ring.PORT, "udp"))
    options = BgpOptions
    settings: BgpOptions
    per_host = ("asn", "peers")
    log_units = (_FRR, _UNIT)
    leaves = ()
    letter = "B"

    def _options(self, host: Host) -> BgpOptions:
        return BgpOptions.model_validate(self.placement.options_on(host))

    def _peers(self, cloud: Cloud, host: Host) -> tuple[IPv4Address, ...]:
        network = cloud.networks["management"]
        subnet = network.subnet_of(host.addresses["management"])
        in_lab = not cloud.profile.operator_hosts and subnet.cidr == network.cidr
        gateway = lab_router(subnet.cidr) if in_lab else subnet.gateway
        return tuple(dict.fromkeys(self._options(host).peers)) or ((gateway,) if gateway else ())

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        loc, network = ("services", self.name), cloud.networks["management"]
        if not network.anycast:
            yield ConfigError(loc, "services.bgp: remove it, or set services.haproxy.strategy to anycast")
            return
        if cloud.timers.fence_delay:
            text = "without a tie-breaker, Pacemaker's VIP decides which of two controllers survives a partition"
            yield ConfigError(("services", "haproxy", "strategy"), f"services.haproxy.strategy: {text}; add one")
        for host in self.placement.hosts:
            own, subnet = self._options(host), network.subnet_of(host.addresses["management"]).cidr
            where = (*(("hosts", host.name) if host.name in self.placement.host_options else ()), *loc)
            if not cloud.profile.operator_hosts and (own.peers or own.password_file or own.asn == LAB_ASN):
                text = f"a lab has its own router, in AS {LAB_ASN}; set only another `asn`"
                yield ConfigError(where, f"{'.'.join(where)}: {text}")
            elif not (peers := self._peers(cloud, host)):
                yield ConfigError(
                    where, f"{host.name} has no BGP peer; set services.bgp.peers, or its subnet's gateway"
                )
            elif remote := [str(each) for each in peers if each not in subnet or str(each) == host.management]:
                text = f"{remote[0]} is no other address in {subnet}; set hosts.{host.name}.services.bgp.peers"
                yield ConfigError((*where, "peers"), f"{'.'.join(where)}.peers: {text}")

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        for host in (each for each in cloud.hosts if each not in self.placement.hosts):
            gateway = cloud.networks["management"].subnet_of(host.addresses["management"]).gateway
            yield PreflightCheck(
                host=host.name,
                found=Command.shell(_ROUTE, host.name, cloud.vip, host.management),
                remedy=f"add a permanent route to {cloud.vip}/32 via {gateway or 'its router'}",
            )

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        common = {
            "asn": self._options(host).asn,
            "address": host.management,
            "vips": [str(each) for each in cloud.networks["management"].anycast],
        }
        peers, bfd_ms = self._peers(cloud, host), round(cloud.timers.bgp_bfd_interval * 1000)
        frr = template("frr.conf.j2", **common, peers=peers, bfd_ms=bfd_ms, password=self._password())
        yield File(path=_FRR_CONF, content=frr, owner="frr", group="frr", mode=0o640, secret=bool(self._password()))
        yield File(path=_FRR_DAEMONS, content=_DAEMONS, owner="frr", group="frr", mode=0o640)
        yield Directory(path=_FRR_DROP_IN.rpartition("/")[0])
        drop_in = f"[Unit]\nStartLimitIntervalSec=0\n\n[Service]\n{'='.join(QUORUM_PRIORITY)}\nRestartSec=1\n"
        yield File(path=_FRR_DROP_IN, content=drop_in)
        yield Unit(name=_FRR, reads=(_FRR_CONF, _FRR_DAEMONS, _FRR_DROP_IN))

        members = [each.management for each in self.placement.hosts]
        settings = {**common, "members": members, "health_port": HEALTH_PORT, "patience": cloud.timers.monitor_patience}
        settings["mtu"] = cloud.networks["management"].mtu
        yield File(path=_CONF, content=json.dumps(settings, indent=1) + "\n")
        yield File(path=_PROGRAM, content=on_host("anycast.py"))
        yield from daemon(_UNIT, _unit(cloud), _PROGRAM, _CONF)
        yield Directory(path="/etc/systemd/system/haproxy.service.d")
        yield File(
            path="/etc/systemd/system/haproxy.service.d/anycast.conf",
            content=f"[Service]\nExecStop=-{_COMMAND} pause\nExecStartPost=/usr/bin/rm -f {anycast.STOPPING}\n",
        )

    def _password(self) -> str:
        """Raises NinesError."""
        if not self.settings.password_file:
            return ""
        key = "services.bgp.password_file"
        if not re.fullmatch(r"[!-~]{1,80}", password := read_password(self.settings.password_file, key)):
            message = f"{key}: FRR takes up to 80 ASCII characters without spaces"
            raise NinesError(message, "choose such a password, also on the routers", code="BGP-BAD-PASSWORD")
        return password

    def health(self, cloud: Cloud, host: Host) -> Command:
        """One session is enough: a router's maintenance must not block the cloud's."""
        peers = " or ".join(map(str, self._peers(cloud, host)))
        return Command(awaits=f"a BGP session with {peers}", argv=(*_COMMAND.split(), "facts"), units=(_UNIT,))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="the BGP sessions", argv=(*_COMMAND.split(), "facts"))

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        impact = "" if len(self.placement.hosts) > 1 else "outage: no API responds until the VIP is announced again"
        yield Disruption(units=self.log_units, impact=impact, exclusive=True)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        for host, member in BgpFacts.by_host(facts[self.name]).items():
            for peer, state in member.sessions.items():
                if state != "Established":
                    text = f"the BGP session of {host} with {peer} is {state}"
                    yield StatusLine(text, trouble=True, code="BGP-SESSION-DOWN", subject=peer, hosts=(host,))
                elif member.bfd.get(peer) != "up":
                    text = f"{peer} has no BFD session with {host}, and would notice its loss only after 9 s"
                    yield StatusLine(text, trouble=True, code="BGP-NO-BFD", subject=peer, hosts=(host,))


def _unit(cloud: Cloud) -> str:
    return unit(
        "Announces the VIP while this controller is fit",
        # It stops last, because the other two wait for its withdrawal.
        unit=[("After", _FRR), ("Before", "haproxy.service pacemaker.service"), ("StartLimitIntervalSec", "0")],
        service=[
            ("ExecStart", f"{_COMMAND} run"),
            ("ExecStopPost", f"-{_COMMAND} withdraw"),
            ("WatchdogSec", str(30 + 2 * cloud.timers.monitor_patience)),
            ("WatchdogSignal", "SIGKILL"),
            *restart_after("1"),
            QUORUM_PRIORITY,
            ("OOMScoreAdjust", "-900"),
        ],
    )
