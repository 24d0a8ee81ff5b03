"""Options common to all OpenStack daemons: how they reach RabbitMQ, Keystone and other services."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping

from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.services.failover.disk import disk_of
from fournines.services.openstack import token_caches
from fournines.services.rabbitmq import accounts, streams
from fournines.services.rabbitmq import external as external_broker
from fournines.services.rabbitmq import service as rabbitmq
from fournines.services.render import IniValue
from fournines.services.tls import api_authority_file, authority_file
from fournines.state import Vault
from fournines.state.peers import IDENTITY_ADMIN

Options = Mapping[str, IniValue]
Sections = Mapping[str, Options]
"""An oslo INI file: section -> option -> value."""

LIBRARIES = (
    "keystonemiddleware.auth_token",
    "oslo.concurrency",
    "oslo.log",
    "oslo.middleware",
    "oslo.policy",
)
"""The oslo.config namespaces of the libraries that every API uses."""
DAEMONS = (
    *LIBRARIES,
    "oslo.db",
    "oslo.messaging",
    "oslo.reports",
    "oslo.service.periodic_task",
    "oslo.service.service",
    "oslo.service.sslutils",
    "oslo.service.wsgi",
    "oslo.versionedobjects",
)
"""The namespaces of a service that also has RPC daemons."""

MEMCACHED = "127.0.0.1:11211"
"""Only the local instance; `services/memcached/` explains why."""
CACHE_DEAD_S = 1
"""Seconds for which a process avoids memcached after a failure. A restart breaks every pooled connection, and each
fails once: with 30 s, a busy Keystone stays without its cache and never catches up."""


_OFFICIAL_TYPES = {"volumev3": "block-storage"}
"""Legacy service type -> the official one. The catalogue has both."""


def account(service: str) -> str:
    """Name of a service user's password in the vault."""
    return f"service {service}"


def regional(cloud: Cloud, user: str) -> str:
    """The name of a service user in this region. Regions that shared one would reset each other's passwords."""
    return f"{user}@{cloud.region}" if cloud.joined else user


def admin_password(cloud: Cloud, vault: Vault) -> str:
    return vault.password(IDENTITY_ADMIN if cloud.identity else "admin")


def transport_url(cloud: Cloud, vault: Vault, service: str, cell: str | None = None) -> str:
    """The service's own virtual host on all brokers. Not the VIP: the client fails over by itself."""
    if server := external_broker.server(cloud):
        return external_broker.transport_url(server)
    login = ":".join(accounts.login(vault, service))
    members = (f"{login}@{address}:{rabbitmq.PORT}" for address in brokers(cloud, cell)[0])
    return f"rabbit://{','.join(members)}/{service}"


def broker_count(cloud: Cloud) -> int:
    """The number of hosts in `transport_url`."""
    return len(brokers(cloud)[0])


def brokers(cloud: Cloud, cell: str | None = None) -> tuple[tuple[str, ...], int]:
    """The addresses and the port that clients connect to."""
    if server := external_broker.server(cloud):
        return server.addresses, external_broker.port(server)
    if disk := disk_of(cloud, "rabbitmq"):
        return (disk.address,), rabbitmq.PORT
    return tuple(host.management for host in cloud.services[cells.name_in("rabbitmq", cell)].hosts), rabbitmq.PORT


def broker_connected(cloud: Cloud, units: Iterable[str]) -> Command:
    """Passes when each unit is connected to a broker: the closest to an RPC round trip that one host can check."""
    return Command.piped(
        "connected.py", str(brokers(cloud)[1]), *units, awaits="its daemons to connect to RabbitMQ", timeout=8
    )


def messaging(cloud: Cloud) -> Sections:
    """Quorum queues only, short heartbeats, quick and bounded reconnects."""
    server = external_broker.server(cloud)
    return {
        "oslo_messaging_rabbit": {
            **(external_broker.tls_options(server) if server else {"ssl": True, "ssl_ca_file": authority_file(cloud)}),
            "rabbit_quorum_queue": True,
            "rabbit_transient_quorum_queue": True,
            # Stable queue names: a restarted daemon reuses its queues.
            "use_queue_manager": True,
            "rabbit_stream_fanout": streams.used(cloud),
            "heartbeat_timeout_threshold": 10,
            "heartbeat_rate": 3,
            "kombu_reconnect_delay": 0.5,
            "rabbit_retry_interval": 1,
            "rabbit_interval_max": 3,
            "rabbit_qos_prefetch_count": 10,
        },
        "oslo_messaging_notifications": {"driver": "noop"},
    }


def login(cloud: Cloud, vault: Vault, user: str) -> Options:
    """The options of keystoneauth's password plugin for a service user."""
    user = vault.generations("keystone").name(regional(cloud, user))
    return {
        "auth_type": "password",
        "auth_url": cloud.url("keystone"),
        "project_domain_name": "Default",
        "user_domain_name": "Default",
        "project_name": "service",
        "username": user,
        "password": vault.password(account(user)),
        # Each connection parses this file: 0.4 ms of CPU for our CA alone, 18 ms for the system's bundle.
        "cafile": api_authority_file(cloud),
    }


def client(cloud: Cloud, vault: Vault, user: str) -> Options:
    """The section for calls to another service."""
    return {**login(cloud, vault, user), "region_name": cloud.region}


def auth_token(cloud: Cloud, vault: Vault, user: str) -> Options:
    """`[keystone_authtoken]`: how an API validates tokens."""
    kind = cloud.endpoints[user].kind
    return {
        **client(cloud, vault, user),
        # Without it, every application credential with access rules is rejected.
        "service_type": _OFFICIAL_TYPES.get(kind, kind),
        "www_authenticate_uri": cloud.public_url("keystone"),
        "memcached_servers": MEMCACHED,
        "token_cache_time": token_caches.CLIENT_S,
        "memcache_pool_dead_retry": CACHE_DEAD_S,
        "memcache_pool_socket_timeout": 1,
        "service_token_roles_required": True,
        # Also the read timeout: short enough to leave a dead load balancer. A slower Keystone fails every attempt.
        "http_connect_timeout": math.ceil(3 * max(1, cloud.timers.api_prompt_timeout)),
        "http_request_max_retries": 3,
    }
