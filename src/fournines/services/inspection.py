"""The checks that show a host's state, for `nines status` and for the status agent."""

from __future__ import annotations

from dataclasses import replace

from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Check, Command, Tls
from fournines.services import service_as, services_in
from fournines.services.pacemaker import managed
from fournines.services.protocols import External, Monitored, Networked, Replicated, Supervised
from fournines.services.tls import RENEWAL_CONFIG, RENEWAL_JOB


def services_on(cloud: Cloud, host: Host) -> list[str]:
    """Includes the external services that the host checks from outside."""
    return [
        name
        for name, placement in cloud.services.items()
        if host in (placement.hosts or service_as(cloud, name, External).client_hosts(cloud))
    ]


def checks(cloud: Cloud, host: Host, *, thorough: bool = True) -> dict[str, Check]:
    """By `health SERVICE`, and if `thorough` also by `host`, `renewal`, `facts SERVICE` and `certificate NAME`."""
    found: dict[str, Check] = {"host": _host_check(cloud, host)} if thorough else {}
    for name in services_on(cloud, host):
        service = services_in(cloud)[name]
        if health := managed.health(cloud, service, host):
            parts = set(Replicated.of(service).parts(cloud, host))
            disks = [path for disk in host.disks if disk.name in parts for path in (disk.path, disk.db) if path]
            watched = tuple((unit, *disks) for unit in service.log_units if unit not in Supervised.of(service).jobs)
            found[f"health {name}"] = replace(health, watched=watched)
        if not thorough:
            continue
        if facts := Monitored.of(service).facts(cloud, host):
            found[f"facts {name}"] = facts
        for one in Networked.of(service).certificates(cloud, host):
            if one.renewed:
                found["renewal"] = _renewal_check()
            if one.port is not None:
                awaits = f"the certificate {one.name}"
                found[f"certificate {one.name}"] = Tls(
                    awaits=awaits, address=one.addresses[0], port=one.port, own=one.path
                )
    return found


def _renewal_check() -> Command:
    return Command.piped("renewal_facts.py", RENEWAL_CONFIG, RENEWAL_JOB, awaits="the state of certificate renewal")


def _host_check(cloud: Cloud, host: Host) -> Command:
    addresses = (f"{network}={address}" for network, address in host.addresses.items())
    own = (name for name, placement in cloud.services.items() if host in placement.hosts)
    jobs = (job for name in own for job in service_as(cloud, name, Supervised).jobs)
    return Command.piped("host_facts.py", *addresses, *jobs, awaits="the host's own state")
