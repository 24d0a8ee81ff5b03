"""The files that define one broker's Erlang node: its name, distribution and unit."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.services.failover import group
from fournines.services.failover.disk import FailoverDisk, disk_of
from fournines.services.rabbitmq import streams
from fournines.services.rabbitmq.options import RabbitmqOptions
from fournines.services.render import QUORUM_PRIORITY, restart_after, run_as, unit

DAEMON = "rabbitmq-server"
PEM = "/etc/rabbitmq/tls/member.pem"
DISTRIBUTION = "/etc/rabbitmq/distribution.config"
DEFINITIONS = "/etc/rabbitmq/definitions.json"
BROKER = "/usr/local/lib/fournines/rabbitmq_broker.py"
MOVING = "localhost"
"""The node name of an active-backup broker. Its data is bound to the name, which must resolve on either host."""


def name(cloud: Cloud, host: Host) -> str:
    """The host part of the broker's node name."""
    return MOVING if disk_of(cloud, "rabbitmq") else host.name


def advanced(cloud: Cloud) -> str:
    """Settings that rabbitmq.conf cannot express. A queue leader polls all its replicas at every tick, and brokers send
    ten heartbeats a second although these are evaluated only every 5 s. With slower ticks, the idle brokers of a lab
    (225 queues) use 0.6 times the CPU, and `rabbitmqctl list_queues` lags by up to 20 s."""
    terms = [f"{{kernel, [{{net_ticktime, {round(cloud.timers.rabbit_ticktime)}}}]}}"]
    terms += streams.advanced(cloud)
    terms += ["{rabbit, [{quorum_tick_interval, 20000}]}", "{aten, [{heartbeat_interval, 500}]}"]
    return f"[{', '.join(terms)}].\n"


def distribution(authority: str) -> str:
    """Mutual TLS between brokers, with certificates of the cloud's CA."""
    both = f'{{cacertfile, "{authority}"}}, {{certfile, "{PEM}"}}, {{keyfile, "{PEM}"}}, {{verify, verify_peer}}'
    return f"[{{server, [{both}, {{fail_if_no_peer_cert, true}}]}},\n {{client, [{both}]}}].\n"


def environment(host: Host, options: RabbitmqOptions, disk: FailoverDisk | None) -> str:
    distribution = f"-proto_dist inet_tls -ssl_dist_optfile {DISTRIBUTION}"
    interface = ("127.0.0.1" if disk else host.management).replace(".", ",")
    busy_wait = "+sbwt none +sbwtdcpu none +sbwtdio none"
    # Clearing the PEM cache would need a connection that verifies the old certificate, which may have expired.
    uncached = "-ssl bypass_pem_cache true"
    return (
        f"NODENAME=rabbit@{MOVING if disk else host.name}\n"
        f'SERVER_ADDITIONAL_ERL_ARGS="+S {options.schedulers}:{options.schedulers} +A 8 {busy_wait} {distribution} '
        f'{uncached} -kernel inet_dist_use_interface {{{interface}}}"\n'
        f'CTL_ERL_ARGS="{distribution}"\n'
    ) + (f"MNESIA_BASE={disk.data}\n" if disk else "")


def epmd(host: Host) -> str:
    # Peers connect on the management network, the local broker on the loopback.
    return f"[Socket]\nListenStream=\nListenStream=127.0.0.1:4369\nListenStream={host.management}:4369\nFreeBind=true\n"


def broker_unit(host: Host, hosts: Iterable[Host], disk: FailoverDisk | None) -> str:
    others = " ".join(f"rabbit@{other.name}" for other in hosts if other != host)
    enter = [("ExecStartPre", f"/usr/bin/python3 {BROKER} enter rabbit@{host.name} {others}".rstrip())]
    return unit(
        "RabbitMQ",
        unit=[("After", "network.target epmd.socket"), ("Wants", "epmd.socket"), ("StartLimitIntervalSec", "0")],
        service=[
            ("Type", "notify"),
            ("NotifyAccess", "all"),
            *run_as("rabbitmq"),
            ("UMask", "0027"),
            ("WorkingDirectory", "/var/lib/rabbitmq"),
            *(group.unit_settings(disk, "rabbitmq") if disk else enter),
            ("ExecStart", "/usr/lib/rabbitmq/bin/rabbitmq-server"),
            ("ExecReload", f"/usr/lib/rabbitmq/bin/rabbitmqctl import_definitions {DEFINITIONS}"),
            # After a blackout a broker waits for its peers' Mnesia tables. Callers apply their own timeout.
            ("TimeoutStartSec", "infinity"),
            ("TimeoutStopSec", "60"),
            # The Erlang VM shuts down gracefully on SIGTERM, which saves starting a second VM for rabbitmqctl.
            ("SuccessExitStatus", "143 69"),
            QUORUM_PRIORITY,
            *restart_after("2"),
            ("LimitNOFILE", "65536"),
            ("OOMScoreAdjust", "-500"),
        ],
    )
