"""The API load balancer: HAProxy on every controller, terminating TLS on the VIP.

Every controller has the VIP on its loopback, so its daemons reach all APIs through their own HAProxy, wherever the VIP
is and even in standby. External clients reach the HAProxy on the VIP's holder, which Pacemaker chooses; with anycast
(`services/bgp/`), that of any fit controller. The same holds for the public VIPs (`public_vip.py`), on which HAProxy
binds only the public endpoints.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Network, IPv6Network

from pydantic import Field

from fournines.model.cloud import Cloud, Host, Needs, Placement, Public, Strategy
from fournines.model.ports import Exporter, LivenessProbe, Port
from fournines.model.protocols import ConfigError, FailsOver, LoadBalanced, Validated
from fournines.model.resources import Directory, File, Resource, Sysctl, Unit
from fournines.model.steps import Check, Command, Disruption, Http
from fournines.model.strategies import ADDRESS, ANYCAST
from fournines.services import (
    Certificate,
    FactsByHost,
    Options,
    StatusLine,
    logs,
    monitoring,
    public_name,
    service_as,
    services_in,
)
from fournines.services.haproxy import backend_tls, public_vip
from fournines.services.pacemaker import restart
from fournines.services.protocols import Drainable, Monitored, Networked, Supervised
from fournines.services.render import REQUEST_PATH_PRIORITY, template
from fournines.services.sizing import sizes
from fournines.services.tls import NODES_FILE, authority_file, pem_file
from fournines.state import Vault

HEALTH_PORT = 8404
_EXPORTER = Exporter("haproxy", 9101)
_CFG = "/etc/haproxy/haproxy.cfg"
_DROP_IN = "/etc/systemd/system/haproxy.service.d/fournines.conf"
_CERTIFICATE = "/etc/haproxy/tls/api.pem"
PUBLIC_CERTIFICATE = "/etc/haproxy/tls/public.pem"
"""The operator's certificate for the public name, selected by SNI. The cloud's own daemons send no SNI."""


class HaproxyOptions(Options):
    threads: int | None = Field(default=None, ge=1, le=64)
    """`nbthread` of the HAProxy that terminates TLS. Default: 2 to 16, by the controllers' cores; 1 in a lab."""
    internal_clients: tuple[IPv4Network, ...] | None = None
    """With a public VIP: the only subnets besides the management network that may connect to the internal VIP. Include
    the machine that runs `nines`. By default all may, except the public, external and provider networks."""
    login_failures_per_minute: int = Field(default=30, ge=0, le=1_000_000)
    """Failed logins to Keystone and Horizon after which a client address gets HTTP 429. 0: no limit."""
    login_limit_exempt: tuple[IPv4Network | IPv6Network, ...] = ()
    """Subnets without that limit, such as a proxy in front of the VIP. The management network has none."""


class Haproxy(FailsOver, Validated, Networked, Supervised, Monitored, Drainable):
    name = "haproxy"
    strategies = (ADDRESS, ANYCAST)
    needs = (Needs("pacemaker", "majority"), Needs(backend_tls.NAME, soft=True, first=True, optional=True))
    packages = ("haproxy",)
    ports = (Port(HEALTH_PORT, reach="host"),)
    options = HaproxyOptions
    settings: HaproxyOptions
    log_units = ("haproxy.service",)
    # Not the TCP port, which is also unresponsive while clients hold all connections.
    liveness_probe = LivenessProbe("/run/haproxy.sock", "show version\n")
    leaves = ()
    primary = "vip"
    letter = "B"
    exporter = _EXPORTER

    def needs_for(self, strategy: Strategy, options: Mapping[str, object]) -> Iterable[Needs]:
        return (*self.needs, Needs("bgp", "local")) if strategy == ANYCAST else self.needs

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        by_name = (PUBLIC_CERTIFICATE,) if _public_with_certificate(cloud) else ()
        placements = [_balanced(cloud, placement) for placement in cloud.services.values() if placement.endpoints]
        # Keep the loopback's VIP out of ARP: neither answer for it nor use it as a source address.
        yield Sysctl(key="net.ipv4.conf.all.arp_ignore", value="1")
        yield Sysctl(key="net.ipv4.conf.all.arp_announce", value="2")
        # The VIP's resource agent recognises local connections by their inherited mark.
        yield Sysctl(key="net.ipv4.tcp_fwmark_accept", value="1")
        yield File(
            path=_CFG,
            content=template(
                "haproxy.cfg.j2",
                timers=cloud.timers,
                threads=self.settings.threads or sizes(cloud).haproxy_threads,
                vip=cloud.vip,
                placements=placements,
                server=partial(backend_tls.server, cloud, host),
                certificates=(_CERTIFICATE, *by_name),
                public_vips=public_vip.hosts(cloud),
                public_certificates=(public_vip.CERTIFICATE, *by_name),
                public_check_port=public_vip.certificate(cloud).port if cloud.public_vips else None,
                authority=authority_file(cloud),
                tls_check_port=_tls_port(cloud),
                maxconn=_maxconn(cloud),
                login_failures=self.settings.login_failures_per_minute,
                login_exempt=(*cloud.networks["management"].prefixes, *self.settings.login_limit_exempt),
                audited=("radosgw",) if logs.NAME in cloud.services else (),
                metrics=f"{host.management}:{_EXPORTER.port}" if monitoring.NAME in cloud.services else "",
            ),
        )
        yield Directory(path="/etc/haproxy/tls", mode=0o700)
        for certificate in self.certificates(cloud, host):
            yield pem_file(vault, certificate)
        if public := _public_with_certificate(cloud):
            yield File.private(PUBLIC_CERTIFICATE, public_name.certificate(public, _public_names(cloud)))
        yield Directory(path="/etc/systemd/system/haproxy.service.d")
        yield File(path=_DROP_IN, content=_drop_in(cloud.vip))
        if cloud.public_vips:
            yield from public_vip.resources(cloud)
        issued = (certificate.path for certificate in self.certificates(cloud, host))
        authorities = (authority_file(cloud), NODES_FILE)
        yield Unit(name="haproxy.service", reads=(_DROP_IN,), reload_reads=(_CFG, *authorities, *issued, *by_name))

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        public = () if _public_with_certificate(cloud) else _public_names(cloud)
        names = tuple(dict.fromkeys((*cloud.vip_names, *public)))
        # The cloud's own hosts resolve the public name to the internal VIP, which therefore presents it too.
        yield Certificate("api", names, _CERTIFICATE, _tls_port(cloud))
        if cloud.public_vips:
            yield public_vip.certificate(cloud, public)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        if internal_clients(cloud) is not None and not public_vip.is_separate(cloud):
            yield ConfigError(
                ("services", self.name, "internal_clients"),
                "services.haproxy.internal_clients: customers use the internal VIP too; add a public VIP, or remove "
                "this key",
            )

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return public_name.installed(PUBLIC_CERTIFICATE) if _public_with_certificate(cloud) else None

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        if public := _public_with_certificate(cloud):
            yield from public_name.problems(public, _public_names(cloud), facts.get(self.name, {}))

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """A soft stop closes the listeners at once. The VIP's monitor would notice that only seconds later."""
        if len(cloud.services[self.name].hosts) == 1:
            yield Disruption(
                units=self.log_units, impact="outage: no API responds until HAProxy is back", exclusive=True
            )
            return
        impact = "open consoles and long transfers are cut; API requests that this controller serves may fail"
        # An anycast route is withdrawn by the unit's own ExecStop.
        before = () if cloud.anycast else (restart.move_vip(cloud, host),)
        yield Disruption(units=self.log_units, impact=impact, exclusive=True, before=before)

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="the API load balancer to respond", url=f"http://127.0.0.1:{HEALTH_PORT}/")


def internal_clients(cloud: Cloud) -> tuple[IPv4Network, ...] | None:
    """See `HaproxyOptions.internal_clients`."""
    placement = cloud.services.get(Haproxy.name)
    return HaproxyOptions.model_validate(placement.options).internal_clients if placement else None


def _public_with_certificate(cloud: Cloud) -> Public | None:
    """The public name, if the operator supplies a certificate for it."""
    return cloud.public if cloud.public and cloud.public.certificate else None


def _public_names(cloud: Cloud) -> tuple[str, ...]:
    """The DNS names that customers use. One certificate has them all: the operator's, or else the cloud's own."""
    placements = (_balanced(cloud, each) for each in cloud.services.values() if each.endpoints)
    further = (name for each in placements for endpoint in each.endpoints for name in endpoint.names)
    return tuple(dict.fromkeys((*([cloud.public.name] if cloud.public else []), *further)))


def server_maxconn(capacity: int) -> int:
    """`maxconn` for a server with that capacity: three quarters, so that a health check always finds a free thread.
    A failed check then means that the server is hung, not busy."""
    return max(1, capacity * 3 // 4)


def _balanced(cloud: Cloud, placement: Placement) -> Placement:
    service = services_in(cloud)[placement.name]
    return replace(
        placement, endpoints=tuple(LoadBalanced.of(service).balanced(cloud, each) for each in placement.endpoints)
    )


def _tls_port(cloud: Cloud) -> int | None:
    """Any port of the VIP that presents the API certificate."""
    return next((endpoint.vip_port for endpoint in cloud.endpoints.values()), None)


def _maxconn(cloud: Cloud) -> dict[str, tuple[str, str]]:
    """Endpoint -> the `maxconn` option of its server lines: for short requests, and for long-running ones."""
    limits: dict[str, tuple[str, str]] = {}
    for name, placement in cloud.services.items():
        for endpoint in placement.endpoints:
            capacity = service_as(cloud, name, LoadBalanced).capacity(cloud, endpoint.name)
            total = server_maxconn(capacity) if capacity else 0
            lasting = max(1, total * 2 // 3) if endpoint.lasting else 0
            limits[endpoint.name] = f" maxconn {max(1, total - lasting)}" if total else "", f" maxconn {lasting}"
    return limits


def _drop_in(vip: str) -> str:
    # SIGUSR1 is a soft stop: HAProxy finishes its connections, and is killed after TimeoutStopSec.
    return (
        "[Unit]\nStartLimitIntervalSec=0\n\n"
        f"[Service]\nExecStartPre=/sbin/ip address replace {vip}/32 dev lo scope host\n"
        "ExecStartPost=/usr/bin/touch /var/lib/fournines/haproxy-served\n"
        f"{'='.join(REQUEST_PATH_PRIORITY)}\nKillSignal=SIGUSR1\nTimeoutStopSec=40\n"
    )
