"""Manual fencing of compute hosts: the operator confirms that a host is powered off, and its guests are evacuated.

A BMC draws its power from its host, so both may die together, and then fencing cannot succeed. The confirmation goes to
the running copy of instance HA, which holds it in memory until the host responds again. It names the outage that
instance HA had seen before the host was probed from here, so it is void if the host came back in between.
"""

from __future__ import annotations

import json
import time
from collections.abc import Mapping, Sequence
from typing import Any

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Command
from fournines.ops.maintain.lost import force_quorum, refuse_if_on, voters
from fournines.ops.maintain.site import Site
from fournines.parallel import parallel
from fournines.services.instance_ha import service as instance_ha

_SERVICE = instance_ha.InstanceHa.name
_WITNESSES = 3
"""Hosts on each network that probe a lost host."""
_NOTICED_S = 120.0
"""The timeout for instance HA to run and to declare the host down."""


def protected(cloud: Cloud, names: Sequence[str]) -> list[str]:
    """Those of these hosts whose guests instance HA evacuates."""
    runs = _SERVICE in cloud.services and cloud.services[_SERVICE].hosts
    return [name for name in names if runs and "compute" in cloud.host(name).roles]


def confirmation_warning(names: Sequence[str]) -> str:
    """What the operator must know before confirming."""
    return (
        f"The guests of {', '.join(names)} will be started on other hosts without fencing. If such a host still runs, "
        "two copies of a guest may write to one disk and corrupt it. Confirm only what you have verified on site: "
        "no power, or cables pulled."
    )


def declare_lost(site: Site, names: Sequence[str]) -> tuple[str, ...]:
    """`force_quorum` without the controllers among these hosts, and `confirm_off` the compute hosts.

    Returns the remaining controllers. Raises NinesError.
    """
    computes, members = protected(site.cloud, names), voters(site.cloud)
    left = members
    if others := [name for name in names if name in members or name not in computes]:
        # Run all checks before forcing quorum. Quorum comes first, since instance HA may be waiting for a controller.
        _refuse_if_alive(site, computes)
        left = force_quorum(site, others)
    if computes:
        confirm_off(site, computes, left)
    return left


def confirm_off(site: Site, names: Sequence[str], controllers: Sequence[str]) -> None:
    """Returns once Ceph and Nova block these hosts; the evacuation then proceeds as after a fence. Idempotent.

    Raises NinesError, with nothing changed, while one of them responds or its BMC reports On; or WaitError.
    """
    began = time.monotonic()
    site.observer(Event("start", "confirm", ", ".join(names)))
    refuse_if_on(site, names)
    runner, outages = _outages(site, names, controllers)
    _refuse_if_alive(site, names)
    for name in names:
        site.run(runner, instance_ha.confirm(name, outages[name]))

    def left() -> str:
        _, facts = _running(site, [runner])
        if ended := [name for name in names if facts and facts.get("outages", {}).get(name) != outages[name]]:
            raise NinesError(
                f"the confirmation for {ended[0]} is void: the host responded, or instance HA was restarted",
                "see nines status; if the host is still off, run it again",
                code="LOST-CONFIRMATION-VOID",
            )
        # A host in maintenance has no running guests, and is left as it is.
        seen = facts.get("hosts", ())
        done = {each["name"] for each in seen if each["maintained"] or (each["fenced"] and each["barred"])}
        waiting = [name for name in names if name not in done]
        return f"Ceph and Nova to block {', '.join(waiting)}" if waiting else ""

    # A fence attempt in progress must finish first.
    bound = site.cloud.timers.fence_timeout + _NOTICED_S
    site.wait("confirm", bound, left, f"see nines logs {runner} {_SERVICE}")
    site.observer(Event("done", "confirm", ", ".join(names), seconds=time.monotonic() - began))


def _outages(site: Site, names: Sequence[str], controllers: Sequence[str]) -> tuple[str, Mapping[str, str]]:
    """The controller that runs instance HA, and its id for the outage of each host."""
    runner, outages = "", dict[str, str]()

    def left() -> str:
        nonlocal runner, outages
        runner, facts = _running(site, controllers)
        if not runner:
            return "instance HA to run on a controller"
        if "hosts" in facts and "outages" not in facts:
            raise NinesError(
                f"instance HA on {runner} is from an older release",
                "nines apply, then run it again",
                code="LOST-OLD-RELEASE",
            )
        seen = {each["name"] for each in facts.get("hosts", ())}
        outages = facts.get("outages", {})
        pending = [name for name in names if name not in outages or name not in seen]
        return (
            f"instance HA to report {', '.join(pending)} as down {facts.get('problem', '')}".strip() if pending else ""
        )

    site.wait("confirm", _NOTICED_S, left, "nothing was confirmed; see nines status")
    return runner, outages


def _running(site: Site, controllers: Sequence[str]) -> tuple[str, Mapping[str, Any]]:
    """The controller that runs instance HA, and its facts; both empty if none does."""

    def query(name: str) -> Mapping[str, Any]:
        try:
            return json.loads(site.run(name, instance_ha.state()))
        except (HostError, ValueError):
            return {}

    for name, facts in zip(controllers, parallel(query, controllers), strict=True):
        if facts.get("runs"):
            return name, facts
    return "", {}


def _refuse_if_alive(site: Site, names: Sequence[str]) -> None:
    """A host that lost only its management link still runs guests, and responds on its other networks."""
    refuse_if_on(site, names)
    for name in names:
        host = site.cloud.host(name)
        peers = sorted((each for each in site.cloud.hosts if each.name not in names), key=_controllers_first)
        for network, address in host.addresses.items():
            witnesses = [each.name for each in peers if network in each.addresses][:_WITNESSES]
            results = parallel(lambda witness, address=address: _responds(site, witness, str(address)), witnesses)
            if True in results:
                raise NinesError(
                    f"{name} is on: {witnesses[results.index(True)]} reaches it at {address} ({network} network)",
                    "cut its power at the BMC or the PDU, then run it again",
                    code="LOST-HOST-POWERED-ON",
                )
            if False not in results:
                site.note("confirm", f"no other host could probe it on the {network} network", name)


def _controllers_first(host: Host) -> bool:
    return "control" not in host.roles


def _responds(site: Site, witness: str, address: str) -> bool | None:
    """Whether the address responds to the witness; None if the witness is unreachable."""
    probe = Command.piped("host_answers.py", address, timeout=30)
    try:
        return bool(json.loads(site.run(witness, probe)))
    except (HostError, ValueError):
        return None
