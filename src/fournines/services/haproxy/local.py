"""The local HAProxy on each controller, run by systemd: forwards 127.0.0.1 to services whose reach is `proxy`.

Each service describes its backend in `Networked.proxy`. This proxy also provides TLS tunnels between the members of
a service that has no TLS (`Networked.mesh`).

It is deliberately separate from the API load balancer: Pacemaker may stop that one (standby) while the host's daemons
still need their database.

While this proxy is down, the host's APIs refuse connections, so that the load balancers use other controllers.
Otherwise the APIs would pass their health checks, which need no database, and fail every request.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model import cells
from fournines.model.cloud import Cloud, Host, Placement
from fournines.model.ports import LivenessProbe, Mesh, Port, Proxy
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Check, Command, Http
from fournines.model.strategies import LOCAL
from fournines.services import Certificate, implementing, service_as
from fournines.services.galera.connections import proxy_limit
from fournines.services.openstack.common.uwsgi import DRAIN, drain_program
from fournines.services.protocols import Monitored, Networked, Supervised
from fournines.services.render import REQUEST_PATH_PRIORITY, restart_after, server_unit, template
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

HEALTH_PORT = 8405
_HEALTH = f"http://127.0.0.1:{HEALTH_PORT}/"
_CFG = "/etc/haproxy/local.cfg"
_UNIT = "/etc/systemd/system/haproxy-local.service"
_GATE = "/usr/local/lib/fournines/haproxy-local-gate"


class HaproxyLocal(Scheduled, Networked, Supervised, Monitored):
    """Facts: service -> the number of its members that would get a connection now (at most 1 with a single writer).

    The proxy is healthy without its backends and does not depend on them. Their clients declare those needs.
    """

    name = "haproxy-local"
    strategies = (LOCAL,)
    packages = ("haproxy",)
    ports = (Port(HEALTH_PORT, reach="host"),)
    log_units = ("haproxy-local.service",)
    liveness_probe = LivenessProbe("/run/haproxy-local.sock", "show version\n")
    leaves = ()

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Also on the controllers of cells."""
        return tuple(host for host in hosts if host.roles & {"control", "cell"})

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        ports = {it.name: cells.proxy_port(cloud, host, it.name, proxy.port) for it, proxy in proxied(cloud)}
        certificates = tuple(self.certificates(cloud, host))
        yield File(
            path=_CFG,
            content=template(
                "haproxy-local.cfg.j2",
                timers=cloud.timers,
                proxied=[each for each in proxied(cloud) if ports[each[0].name]],
                ports=ports,
                health_port=HEALTH_PORT,
                connections=proxy_limit(cloud),
                here=host,
                meshes=list(zip(_meshes(cloud, host), certificates, strict=True)),
                authority=authority_file(cloud),
            ),
        )
        for certificate in certificates:
            yield pem_file(vault, certificate)
        yield from drain_program()
        # Separate from the unit file, so that adding an API does not restart the proxy.
        gate = template(
            "gate.sh.j2", table="proxy", address=host.management, ports=_dependent_ports(cloud, host), drain=DRAIN
        )
        yield File(path=_GATE, content=gate, mode=0o755)
        yield File(path=_UNIT, content=_unit())
        pem_paths = (certificate.path for certificate in certificates)
        yield Unit(name="haproxy-local.service", reads=(_UNIT,), reload_reads=(_CFG, authority_file(cloud), *pem_paths))

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        for placement, mesh in _meshes(cloud, host):
            name = placement.name
            names = (host.management, host.name)
            yield Certificate(f"{name}-{host.name}", names, f"/etc/haproxy/{name}.pem", mesh.port)

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="the local HAProxy to respond", url=_HEALTH)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.get(_HEALTH, "the local HAProxy's status", timeout=2)


def proxied(cloud: Cloud) -> tuple[tuple[Placement, Proxy], ...]:
    """The services of this cloud that are reached through the local proxy, sorted by name."""
    return tuple(
        (placement, proxy)
        for name, placement in sorted(cloud.services.items())
        if (placement.strategy.reach == "proxy" or placement.strategy.disk)
        and (proxy := service_as(cloud, name, Networked).proxy)
    )


def _dependent_ports(cloud: Cloud, host: Host) -> list[int]:
    """The ports of that host's API servers that depend on its local proxy."""
    return sorted(
        port
        for placement in cloud.services.values()
        if host in placement.hosts and any(need.target == HaproxyLocal.name for need in placement.needs)
        for endpoint in placement.endpoints
        for port in cloud.server_ports(endpoint)
    )


def _meshes(cloud: Cloud, host: Host) -> tuple[tuple[Placement, Mesh], ...]:
    """The services on that host that need TLS tunnels to their other members."""
    return tuple(
        (placement, service.mesh)
        for service in sorted(implementing(cloud, Networked), key=lambda each: each.name)
        if service.mesh and host in (placement := service.placement).hosts
        if service.mesh.ways(placement.hosts, host)
    )


def _unit() -> str:
    return server_unit(
        "HAProxy of this host's own clients",
        ("Type", "notify"),
        ("ExecStartPre", f"/usr/sbin/haproxy -q -c -f {_CFG}"),
        ("ExecStart", f"/usr/sbin/haproxy -Ws -f {_CFG} -p /run/haproxy-local.pid"),
        ("ExecReload", f"/usr/sbin/haproxy -q -c -f {_CFG}"),
        ("ExecReload", "/bin/kill -USR2 $MAINPID"),
        ("ExecStartPost", f"{_GATE} open"),
        ("ExecStop", f"{_GATE} drain"),
        # Also runs after a failed start.
        ("ExecStopPost", f"{_GATE} close"),
        ("KillMode", "mixed"),
        ("SuccessExitStatus", "143"),
        *restart_after("1"),
        REQUEST_PATH_PRIORITY,
    )
