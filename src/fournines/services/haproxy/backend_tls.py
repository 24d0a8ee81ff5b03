"""TLS from the load balancers to the API servers: an HAProxy on each of their hosts terminates it.

The servers themselves speak plain HTTP, so that none holds a key or restarts for a new certificate. Health checks carry
no secret, and go to the plain port: a handshake for each would cost more CPU than an idle cloud's requests.

Whatever closes a server's port must close its TLS port too (`drain.py`, `gate.sh.j2`). A load balancer redispatches any
request whose handshake fails, but only a GET once it has been sent.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.model.ports import LivenessProbe, Port
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Check, Command, Http, Step
from fournines.model.strategies import LOCAL
from fournines.services import Certificate
from fournines.services.protocols import Drainable, Networked, Provisioned, Supervised
from fournines.services.render import REQUEST_PATH_PRIORITY, restart_after, server_unit, template
from fournines.services.sizing import sizes
from fournines.services.tls import NODES_FILE, pem_file
from fournines.state import Vault

NAME = "haproxy-tls"
_HEALTH_PORT = 8406
_CFG = "/etc/haproxy/tls.cfg"
_SOCKET = f"/run/{NAME}.sock"
_UNIT = f"{NAME}.service"


class HaproxyTls(Scheduled, Networked, Provisioned, Supervised, Drainable):
    name = NAME
    roles = ("control", "cell", "storage")
    strategies = (LOCAL,)
    terminates_tls = True
    packages = ("haproxy",)
    ports = (Port(_HEALTH_PORT, reach="host"), Port(_HEALTH_PORT))
    log_units = (_UNIT,)
    liveness_probe = LivenessProbe(_SOCKET, "show version\n")
    leaves = ()
    restart_impact = "open consoles and long transfers that this host serves are cut"

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        (certificate,) = self.certificates(cloud, host)
        path = f"/etc/systemd/system/{_UNIT}"
        content = template(
            "haproxy-tls.cfg.j2",
            threads=sizes(cloud).haproxy_threads,
            socket=_SOCKET,
            address=host.management,
            health_port=_HEALTH_PORT,
            certificate=certificate.path,
            endpoints=[one for each in cloud.services.values() if host in each.hosts for one in each.endpoints],
        )
        yield File(path=_CFG, content=content)
        yield pem_file(vault, certificate)
        yield File(path=path, content=_unit())
        yield Unit(name=_UNIT, reads=(path,), reload_reads=(_CFG, certificate.path))

    def certificates(self, cloud: Cloud, host: Host) -> tuple[Certificate]:
        names = (host.management, host.name)
        return (Certificate(f"backend-{host.name}", names, "/etc/haproxy/backend.pem", _HEALTH_PORT, node=True),)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """While one is pending, `--limit` cannot leave its host out, and so point a load balancer at a closed port."""
        for host in self.placement.hosts:
            yield Step(
                name="enable the TLS proxy",
                host=host.name,
                done=Command(awaits="the TLS proxy to be enabled", argv=("systemctl", "is-enabled", _UNIT)),
                run=Command(argv=("systemctl", "enable", _UNIT)),
            )

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="the TLS proxy to respond", url=f"http://127.0.0.1:{_HEALTH_PORT}/")


def server(cloud: Cloud, balancer: Host, host: Host, endpoint: Endpoint) -> str:
    """The address and options of that host's server, in the configuration of the load balancer on `balancer`."""
    if not cloud.internal_tls or host.name == balancer.name:
        return f"{host.management}:{endpoint.port}"
    tls = f"ssl verify required ca-file {NODES_FILE} verifyhost {host.name}"
    return f"{host.management}:{endpoint.tls_port} {tls} port {endpoint.port}"


def _unit() -> str:
    return server_unit(
        "TLS for this host's API servers",
        ("Type", "notify"),
        ("ExecStart", f"/usr/sbin/haproxy -Ws -f {_CFG} -p /run/{NAME}.pid"),
        ("ExecReload", f"/usr/sbin/haproxy -q -c -f {_CFG}"),
        ("ExecReload", "/bin/kill -USR2 $MAINPID"),
        # A soft stop: it refuses new connections, and finishes the open ones.
        ("KillSignal", "SIGUSR1"),
        ("KillMode", "mixed"),
        ("TimeoutStopSec", "40"),
        *restart_after("1"),
        REQUEST_PATH_PRIORITY,
    )
