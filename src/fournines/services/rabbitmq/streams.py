"""`stream_fanout`: one stream for each fanout topic, in place of a quorum queue for each of its consumers."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Port
from fournines.model.resources import File, Resource
from fournines.model.steps import Command, PreflightCheck
from fournines.programs import on_host
from fournines.services.render import unit

UNIT = "rabbitmq-streams.service"
_PROGRAM = "/usr/local/lib/fournines/rabbitmq_streams.py"
_REPLICATION = Port(25700, last=26199)
"""One port for each replica. The default range, from 6000, includes the console proxy's port."""
_SEGMENT_BYTES = 5_000_000
"""Messages expire by whole segments, so every stream grows to this size. The default is 500 MB."""
_IN_USE = (
    "grep -qs osiris /etc/rabbitmq/advanced.config && ls -d /var/lib/rabbitmq/mnesia/*/stream/*/ >/dev/null 2>&1 && "
    "echo 'the brokers have streams, which would block all fanouts once their replication ports are closed'"
)


def used(cloud: Cloud) -> bool:
    """Whether clients consume fanouts from streams."""
    return bool(cloud.services["rabbitmq"].options.get("stream_fanout"))


def replicated(cloud: Cloud) -> bool:
    """Whether the brokers replicate streams. Also with `stream_fanout: false`: unused streams still get messages."""
    placement = cloud.services["rabbitmq"]
    return placement.options.get("stream_fanout") is not None and not placement.strategy.disk


def ports(cloud: Cloud) -> tuple[Port, ...]:
    return (_REPLICATION,) if replicated(cloud) else ()


def advanced(cloud: Cloud) -> list[str]:
    """Terms for advanced.config. Replication takes its TLS settings from the Erlang distribution."""
    return [f"{{osiris, [{{port_range, {{{each.number}, {each.last}}}}}]}}" for each in ports(cloud)]


def definitions(cloud: Cloud, vhosts: Iterable[str]) -> dict[str, object]:
    """Further keys of the broker's definitions."""
    policy = {
        "name": "fanout-streams",
        "pattern": "_fanout$",
        "apply-to": "streams",
        "priority": 0,
        "definition": {"stream-max-segment-size-bytes": _SEGMENT_BYTES},
    }
    return {"policies": [{"vhost": vhost, **policy} for vhost in vhosts]} if used(cloud) else {}


def wanted_by_broker(cloud: Cloud) -> str:
    """Text to append to the broker's unit."""
    return f"\n[Unit]\nWants={UNIT}\n" if replicated(cloud) else ""


def resources(cloud: Cloud, host: Host) -> Iterable[Resource]:
    """The job that follows each start of the broker."""
    if not replicated(cloud):
        return
    yield File(path=_PROGRAM, content=on_host("rabbitmq_streams.py"))
    text = unit(
        "Adds this broker's missing stream replicas",
        unit=[("After", "rabbitmq-server.service"), ("PartOf", "rabbitmq-server.service")],
        service=[
            ("User", "rabbitmq"),
            ("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} rabbit@{host.name}"),
            ("Restart", "on-failure"),
            ("RestartSec", "10"),
        ],
        wanted_by=None,
    )
    yield File(path=f"/etc/systemd/system/{UNIT}", content=text)


def preflight_checks(cloud: Cloud, brokers: Iterable[Host]) -> Iterable[PreflightCheck]:
    for host in () if replicated(cloud) else brokers:
        yield PreflightCheck(
            host=host.name,
            found=Command.shell(_IN_USE),
            remedy="set services.rabbitmq.stream_fanout to false instead of removing it",
        )
