"""Describes OpenStack's daemons for their resource agents."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.model.ports import Serving
from fournines.services.openstack.common import database, oslo


def api(cloud: Cloud, service: str, name: str, port: int, path: str = "/") -> Serving:
    """A daemon that answers HTTP. Its threads all block while its database or broker is down."""
    return Serving(name, port=port, path=path, needs=_needs(cloud, service))


def rpc_server(cloud: Cloud, service: str, name: str) -> Serving:
    return Serving(name, broker_port=oslo.brokers(cloud)[1], needs=_needs(cloud, service))


def other(cloud: Cloud, service: str, name: str) -> Serving:
    """A daemon that only systemd's state tells about."""
    return Serving(name, needs=_needs(cloud, service))


def _needs(cloud: Cloud, service: str) -> tuple[str, ...]:
    targets = {need.target for need in cloud.services[service].needs}
    server, (brokers, port) = database.django_server(cloud), oslo.brokers(cloud)
    urls = {
        "galera": f"mysql://{server['HOST']}:{server['PORT']}",
        "rabbitmq": "amqp://" + ",".join(f"{each}:{port}" for each in brokers),
    }
    return tuple(url for target, url in urls.items() if target in targets)
