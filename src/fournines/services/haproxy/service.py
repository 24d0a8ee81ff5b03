"""HAProxy before the APIs: ends TLS on the VIP, on every controller.

Each has the VIP on its loopback: a controller's own daemons reach every API through their own HAProxy, wherever the VIP
is, and those of a controller in standby still do. Clients reach the one of the VIP's holder, which Pacemaker chooses.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from pydantic import Field

from fournines.model.cloud import Cloud, Host, Needs, Placement, Public
from fournines.model.columns import Letter
from fournines.model.ports import Port, Pulse
from fournines.model.resources import Directory, File, Resource, Sysctl, Unit
from fournines.model.steps import Check, Http
from fournines.model.strategies import ADDRESS
from fournines.services import Certificate, Options, Remark, Said, Service, catalogue, public_name
from fournines.services.render import PASSED, template
from fournines.services.sizing import sizes
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

HEALTH_PORT = 8404
_CFG = "/etc/haproxy/haproxy.cfg"
_DROP_IN = "/etc/systemd/system/haproxy.service.d/fournines.conf"
_CERTIFICATE = "/etc/haproxy/tls/api.pem"
_PUBLIC = "/etc/haproxy/tls/public.pem"
"""The operator's own for the cloud's public name. Shown to who asks for that name; the cloud's daemons ask for none."""


class HaproxyOptions(Options):
    threads: int | None = Field(default=None, ge=1, le=64)
    """`nbthread` of the HAProxy that terminates TLS. Default: 2 to 16, by the controllers' cores; 1 in a lab."""


class Haproxy(Service):
    name = "haproxy"
    strategies = (ADDRESS,)
    needs = (Needs("pacemaker", "majority"),)
    packages = ("haproxy",)
    ports = (Port(HEALTH_PORT, reach="host"),)
    options = HaproxyOptions
    log_units = ("haproxy.service",)
    # Not its port: that is silent too while clients hold all connections.
    pulse = Pulse("/run/haproxy.sock", "show version\n")
    leaves = ()
    primary = "vip"

    def fault_class(self, unit: str) -> Letter:
        return "B"

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        options = HaproxyOptions.model_validate(cloud.services[self.name].options)
        placements = [_balanced(cloud, placement) for placement in cloud.services.values() if placement.endpoints]
        # The VIP on the loopback is nobody's business on the network: neither asked for nor shown in ARP.
        yield Sysctl(key="net.ipv4.conf.all.arp_ignore", value="1")
        yield Sysctl(key="net.ipv4.conf.all.arp_announce", value="2")
        # Pacemaker's agent for the VIP tells connections by it.
        yield Sysctl(key="net.ipv4.tcp_fwmark_accept", value="1")
        yield File(
            path=_CFG,
            content=template(
                "haproxy.cfg.j2",
                timers=cloud.timers,
                threads=options.threads or sizes(cloud).haproxy_threads,
                vip=cloud.vip,
                placements=placements,
                certificates=(_CERTIFICATE, _PUBLIC) if _own(cloud) else (_CERTIFICATE,),
                authority=authority_file(cloud),
                shown=_shown(cloud),
                most=_most(cloud),
            ),
        )
        yield Directory(path="/etc/haproxy/tls", mode=0o700)
        for certificate in self.certificates(cloud, host):
            yield pem_file(vault, certificate)
        if own := _own(cloud):
            yield File(path=_PUBLIC, content=public_name.certificate(own), mode=0o600, secret=True)
        yield Directory(path="/etc/systemd/system/haproxy.service.d")
        yield File(path=_DROP_IN, content=_drop_in(cloud.vip))
        yield Unit(
            name="haproxy.service",
            reads=(_DROP_IN,),
            reload_reads=(_CFG, _CERTIFICATE, *([_PUBLIC] if _own(cloud) else [])),
        )

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        names = (cloud.vip, cloud.public.name) if cloud.public and not _own(cloud) else (cloud.vip,)
        yield Certificate("api", names, _CERTIFICATE, _shown(cloud))

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        if (own := _own(cloud)) and (problem := public_name.problem(own)):
            yield Remark(problem, trouble=True)

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="the API's HAProxy to answer", url=f"http://127.0.0.1:{HEALTH_PORT}/")


def _own(cloud: Cloud) -> Public | None:
    """The public name, where the operator has a certificate for it."""
    return cloud.public if cloud.public and cloud.public.certificate else None


def at_a_time(capacity: int) -> int:
    """How many requests a server is given that serves `capacity`: three quarters, so that a check finds a thread free.
    A server whose checks fail is then hung, not busy."""
    return max(1, capacity * 3 // 4)


def _balanced(cloud: Cloud, placement: Placement) -> Placement:
    service = catalogue()[placement.name]
    return replace(placement, endpoints=tuple(service.balanced(cloud, each) for each in placement.endpoints))


def _shown(cloud: Cloud) -> int | None:
    """A port of the VIP at which the certificate is shown."""
    return next((endpoint.vip_port for endpoint in cloud.endpoints.values()), None)


def _most(cloud: Cloud) -> dict[str, tuple[str, str]]:
    """Endpoint -> what its servers' lines say of how much to give them at a time: of requests, and of lasting ones."""
    words: dict[str, tuple[str, str]] = {}
    for name, placement in cloud.services.items():
        for endpoint in placement.endpoints:
            capacity = catalogue()[name].capacity(cloud, endpoint.name)
            given = at_a_time(capacity) if capacity else 0
            lasting = max(1, given * 2 // 3) if endpoint.lasting else 0
            words[endpoint.name] = f" maxconn {max(1, given - lasting)}" if given else "", f" maxconn {lasting}"
    return words


def _drop_in(vip: str) -> str:
    # SIGUSR1: it takes no new connection, and ends when those that it has are done; then it is killed.
    return (
        "[Unit]\nStartLimitIntervalSec=0\n\n"
        f"[Service]\nExecStartPre=/sbin/ip address replace {vip}/32 dev lo scope host\n"
        "ExecStartPost=/usr/bin/touch /var/lib/fournines/haproxy-served\n"
        f"{'='.join(PASSED)}\nKillSignal=SIGUSR1\nTimeoutStopSec=40\n"
    )
