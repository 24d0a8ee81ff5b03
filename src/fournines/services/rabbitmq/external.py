"""`strategy: external`: a RabbitMQ cluster of another operator. All services share one account and virtual host."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from urllib.parse import quote

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Absent, File, Package, Resource
from fournines.model.steps import Command, PreflightCheck, Step
from fournines.services.external import is_external, read_authority, read_password, unusable
from fournines.services.rabbitmq.options import RabbitmqOptions

CONF = "/etc/fournines/rabbitmq-external.json"
_CA = "/etc/fournines/rabbitmq-ca.crt"
_REMEDY = "have the brokers' operator change that, or correct services.rabbitmq"


def server(cloud: Cloud) -> RabbitmqOptions | None:
    """The options that describe the external cluster; None if the cloud runs its own."""
    return _options(cloud) if is_external(cloud, "rabbitmq") else None


def port(options: RabbitmqOptions) -> int:
    return options.port or (5671 if options.ca_file else 5672)


def transport_url(options: RabbitmqOptions) -> str:
    login = f"{quote(str(options.user))}:{quote(_password(options))}"
    brokers = ",".join(f"{login}@{address}:{port(options)}" for address in options.addresses)
    return f"rabbit://{brokers}/{quote(options.vhost, safe='')}"


def tls_options(options: RabbitmqOptions) -> dict[str, str | bool]:
    """For `[oslo_messaging_rabbit]`."""
    if not options.ca_file:
        return {"ssl": False}
    # Kombu 5.5 keeps expecting the first broker's name after a failover, so with several only the chain is verified.
    return {"ssl": True, "ssl_ca_file": _CA, "ssl_enforce_hostname_verification": len(options.addresses) == 1}


def clients(cloud: Cloud) -> tuple[Host, ...]:
    """The controllers, and all hosts whose daemons need the broker."""
    needing = (each for each in cloud.services.values() if any(need.target == "rabbitmq" for need in each.needs))
    names = {host.name for placement in needing for host in placement.hosts}
    return tuple(host for host in cloud.hosts if host.name in names or "control" in host.roles)


def resources(cloud: Cloud) -> Iterable[Resource]:
    options = _options(cloud)
    yield Package(name="python3-pika")
    authority = _authority(options)
    yield File(path=_CA, content=authority) if authority else Absent(path=_CA)
    yield File.private(CONF, _request(options))


def health(host: Host) -> Command:
    return _command(host, "any", CONF)


def preflight_checks(cloud: Cloud) -> Iterable[PreflightCheck]:
    """One working broker is enough to change a running cloud. A host without pika finds no obstacle: see `steps`."""
    request = _request(_options(cloud))
    for host in cloud.having("control"):
        for verb in ("none", "some"):
            found = replace(_command(host, verb, "-"), stdin=request)
            yield PreflightCheck(host=host.name, found=found, remedy=_REMEDY, advisory=verb == "some")


def steps(cloud: Cloud) -> Iterable[Step]:
    """Fails at once, with the reason, where the health check would be awaited for minutes."""
    for host in cloud.having("control"):
        check = health(host)
        yield Step(
            name="check the external broker", host=host.name, when="before", done=check, run=check, remedy=_REMEDY
        )


def _command(host: Host, verb: str, request: str) -> Command:
    # Only controllers send a message: a queue for each of a thousand compute hosts would burden the brokers.
    queue = f"nines-check.{host.name}.{verb}" if "control" in host.roles else ""
    return Command.python(
        "external_broker.py",
        verb,
        request,
        queue,
        awaits="the external RabbitMQ to serve this host",
        timeout=14,
        flags="-Ic",
    )


def _request(options: RabbitmqOptions) -> str:
    return json.dumps(
        {
            "addresses": options.addresses,
            "port": port(options),
            "user": options.user,
            "password": _password(options),
            "vhost": options.vhost,
            "authority": _authority(options),
        }
    )


def _options(cloud: Cloud) -> RabbitmqOptions:
    return RabbitmqOptions.model_validate(cloud.services["rabbitmq"].options)


def _password(options: RabbitmqOptions) -> str:
    path, key = str(options.password_file), "services.rabbitmq.password_file"
    if "/" in (password := read_password(path, key)):
        raise unusable(path, key, "oslo.messaging cannot log in with a password that contains a slash")
    return password


def _authority(options: RabbitmqOptions) -> str | None:
    return options.ca_file and read_authority(options.ca_file, "services.rabbitmq.ca_file")
