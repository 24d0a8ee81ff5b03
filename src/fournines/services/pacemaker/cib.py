"""The Pacemaker configuration (CIB) as XML: cluster properties, the VIP, fence devices and active/backup units.

Pure functions of the cloud. The tests validate the result with `crm_verify`.
"""

from __future__ import annotations

import math
import xml.etree.ElementTree as ElementTree
from collections.abc import Iterable, Mapping
from xml.etree.ElementTree import Element, SubElement

from fournines.model.cloud import Cloud, Host
from fournines.model.managed import Managed, Operation, Primitive
from fournines.model.networks import PublicVip
from fournines.services import service_as, services_in
from fournines.services.pacemaker import agents, ipmi, managed
from fournines.services.protocols import Networked

PROPERTY_SET = "fournines"
VIP_AGENT = "/usr/lib/ocf/resource.d/fournines/vip"
UNFIT = "unfit"
"""Node attribute of a controller that has ejected itself (`supervision/onhost/outlier.py`)."""
FENCE_AGENT = "fence_bmc"
"""In /usr/sbin."""
PASSWORD_SCRIPT = "/etc/fournines/bmc-{host}"  # noqa: S105 - a path


def _nvpairs(parent: Element, prefix: str, values: Mapping[str, str]) -> None:
    for name, value in values.items():
        SubElement(parent, "nvpair", id=f"{prefix}-{name}", name=name, value=value)


def _primitive(parent: Element, name: str, agent: Mapping[str, str], parameters: Mapping[str, str]) -> Element:
    primitive = SubElement(parent, "primitive", {"id": name, **agent})
    if parameters:
        _nvpairs(SubElement(primitive, "instance_attributes", id=f"{name}-params"), f"{name}-params", parameters)
    return primitive


def _operation(operations: Element, resource: str, name: str, interval: str, timeout: str) -> None:
    SubElement(operations, "op", id=f"{resource}-{name}", name=name, interval=interval, timeout=timeout)


def _location(constraints: Element, resource: str, name: str, score: str, **test: str) -> Element:
    key = f"{resource}-{name}"
    location = SubElement(constraints, "rsc_location", id=key, rsc=resource)
    SubElement(SubElement(location, "rule", id=f"{key}-rule", score=score), "expression", {"id": f"{key}-is", **test})
    return location


def _avoid_unfit(constraints: Element, resource: str) -> None:
    # Outweighs stickiness. If every host is unfit, the resource stays where it is.
    _location(constraints, resource, "fit", "1000", attribute=UNFIT, operation="not_defined")


def _vip(resources: Element, cloud: Cloud, name: str, parameters: Mapping[str, str], meta: Mapping[str, str]) -> None:
    timers, agent = cloud.timers, {"class": "ocf", "provider": "fournines", "type": "vip"}
    vip = _primitive(resources, name, agent, {**parameters, "patience": str(timers.monitor_patience)})
    # Move after one failure, because any other HAProxy is as good. Require quorum but not fencing: a duplicate VIP is
    # harmless, since the last gratuitous ARP wins, and a BMC may have died with its host.
    meta = {"migration-threshold": "1", "requires": "quorum", **meta}
    _meta(vip, name, meta)
    operations = SubElement(vip, "operations")
    # The agent reports a failure by itself after `monitor_patience`. The timeout only catches a hung agent.
    _operation(operations, name, "monitor", f"{timers.monitor_interval:g}s", f"{timers.monitor_patience + 8}s")
    # A stop that times out gets the host fenced, so slow hosts get more time for these too.
    _operation(operations, name, "start", "0s", f"{max(30, timers.monitor_patience + 28)}s")
    _operation(operations, name, "stop", "0s", f"{max(20, timers.monitor_patience + 18)}s")


def _member(parent: Element, member: Primitive) -> None:
    name, (standard, provider, kind) = member.name, member.agent.split(":")
    primitive = _primitive(parent, name, {"class": standard, "provider": provider, "type": kind}, member.parameters)
    _meta(primitive, name, member.meta)
    operations = SubElement(primitive, "operations")
    for each in member.operations:
        key = "-".join(str(word).lower() for word in (name, each.name, each.role, each.depth) if word)
        times = {"interval": f"{each.interval_s:g}s", "timeout": f"{each.timeout_s:g}s"}
        role = {"role": each.role} if each.role else {}
        operation = SubElement(operations, "op", {"id": key, "name": each.name, **times, **role})
        if each.depth:
            level = {"OCF_CHECK_LEVEL": str(each.depth)}
            _nvpairs(SubElement(operation, "instance_attributes", id=f"{key}-params"), f"{key}-params", level)


def _meta(parent: Element, name: str, values: Mapping[str, str]) -> None:
    if values:
        _nvpairs(SubElement(parent, "meta_attributes", id=f"{name}-meta"), f"{name}-meta", values)


def _managed(resources: Element, constraints: Element, service: str, each: Managed, floating: bool) -> None:
    name = each.name
    parent = resources if each.kind == "primitive" else SubElement(resources, each.kind, id=name)
    _meta(parent, name, each.meta)
    for member in each.members:
        _member(parent, member)
    # Without probes, Pacemaker leaves alone the daemons that systemd still runs on a host that is not admitted yet.
    not_admitted = {"attribute": managed.attribute(service), "operation": "not_defined"}
    _location(constraints, name, "deployed", "-INFINITY", **not_admitted).set("resource-discovery", "never")
    for first in each.after:
        SubElement(constraints, "rsc_order", id=f"{name}-after-{first}", first=first, then=name, kind="Optional")
    if each.promoted:
        where = {"with-rsc": each.promoted, "with-rsc-role": "Promoted", "score": "INFINITY"}
        SubElement(constraints, "rsc_colocation", {"id": f"{name}-with-promoted", "rsc": name, **where})
        when = {"first": each.promoted, "first-action": "promote", "then": name, "then-action": "start"}
        SubElement(constraints, "rsc_order", {"id": f"{name}-after-promotion", **when})
    if each.beside:
        beside = {"id": f"{name}-with-{each.beside}", "rsc": name, "with-rsc": each.beside, "score": "INFINITY"}
        SubElement(constraints, "rsc_colocation", beside)
    elif each.kind != "clone":
        _avoid_unfit(constraints, name)
        # One host is active at first. The score is below the stickiness, so nothing follows the VIP later.
        beside = {"id": f"{name}-with-vip", "rsc": name, "with-rsc": "vip", "score": "10"}
        if floating:
            SubElement(constraints, "rsc_colocation", beside)


def _public_parameters(cloud: Cloud, vip: PublicVip) -> dict[str, str]:
    network = cloud.networks[vip.network]
    ipv6 = network.cidr6 if vip.address.version == 6 else None
    gateway = network.gateway6 if ipv6 else network.gateway
    return {
        "ip": str(vip.address),
        "cidr_netmask": str((ipv6 or network.cidr).prefixlen),
        "subnet": str(network.cidr),
        **({"gateway": str(gateway)} if gateway else {}),
    }


def _floating_vips(resources: Element, constraints: Element, cloud: Cloud) -> None:
    internal = {"ip": cloud.vip, "cidr_netmask": str(cloud.networks["management"].cidr.prefixlen)}
    # Equal sums of priorities would delay neither host, so every other priority is even.
    _vip(resources, cloud, "vip", internal, {"priority": "1"} if cloud.timers.fence_delay else {})
    _avoid_unfit(constraints, "vip")
    # Losing the DC with the VIP adds an election to the failover: 0.3 to 0.5 s. The score is below the stickiness, so
    # this alone never moves it.
    _location(constraints, "vip", "apart", "-10", attribute="#is_dc", operation="eq", value="true")
    # Apart, a host's loss costs the VIP's failover or the writer's, and their reconnects do not add up.
    for name, placement in sorted(cloud.services.items()):
        proxy, members = service_as(cloud, name, Networked).proxy, placement.hosts
        if len(members) < 2 or placement.strategy.reach != "proxy":
            continue
        if proxy and proxy.one_writer and members[0] in cloud.services["pacemaker"].hosts:
            # A bonus for the others: with a negative total, the VIP could not start on the last usable host.
            others = {"attribute": "#uname", "operation": "ne", "value": members[0].name}
            _location(constraints, "vip", f"apart-{name}", "20", **others)

    # Colocated, but not a group: they start at the same time, and one that can run nowhere does not stop the others.
    for public in cloud.public_vips:
        name = "vip-public6" if public.address.version == 6 else "vip-public"
        # A new one may start elsewhere before its constraint arrives, and must not pull the internal VIP there.
        _vip(resources, cloud, name, _public_parameters(cloud, public), {"resource-stickiness": "0"})
        together = {"id": f"{name}-with-vip", "rsc": name, "with-rsc": "vip", "score": "INFINITY"}
        SubElement(constraints, "rsc_colocation", together)


def _vip_permit(resources: Element) -> None:
    """See `onhost/vip_permit.sh`. Like a floating VIP, it needs quorum but no fencing."""
    operations = (Operation("monitor", 60, 30), Operation("start", 60), Operation("stop", 60))
    permit = Primitive(name="vip-permit", agent="ocf:fournines:vip-permit", operations=operations)
    clone = SubElement(resources, "clone", id="vip-permit-clone")
    _meta(clone, "vip-permit-clone", {"requires": "quorum", "migration-threshold": "INFINITY"})
    _member(clone, permit)


def properties(cloud: Cloud, fenced: int, fence_action: str) -> dict[str, str]:
    """Cluster properties. `fenced`: the number of hosts that may need fencing. `fence_action`: off or reboot."""
    return {
        "cluster-name": cloud.name,
        # A single host cannot be fenced, and need not be.
        "stonith-enabled": "true" if fenced > 1 else "false",
        "stonith-action": fence_action,
        # An unseen node is still booting, or dead. After a blackout, startup fencing powers off the slowest host, or
        # blocks active/backup units on a BMC without power. The cost: a controller that hangs while all others lose
        # power may run such a unit a second time, from when it resumes until it rejoins seconds later.
        # A disk must never be mounted twice, so with one an unseen node is fenced.
        "startup-fencing": "true" if any(each.strategy.disk for each in cloud.services.values()) else "false",
        "stonith-timeout": f"{cloud.timers.fence_timeout:g}s",
        "no-quorum-policy": "stop",
        # How long a starting node listens for a DC before it calls an election.
        "dc-deadtime": f"{cloud.profile.dc_deadtime_seconds}s",
        # Disables throttling: on busy hosts Pacemaker runs one action at a time, and the VIP can wait a minute behind
        # a failing fence action.
        "load-threshold": "100000%",
        # Pacemaker sleeps 1 s if it starts a transition while CIB updates are pending. With a delay of 100 ms that
        # happened in one of three host failures; with 200 ms it was not observed.
        "transition-delay": "200ms",
        # Both halves of a split pair have quorum, and would fence each other. The one with more priority shoots first.
        "priority-fencing-delay": f"{cloud.timers.fence_delay}s",
    }


def power_timeout(cloud: Cloud) -> int:
    """Whole seconds for which the fence agent waits for one power change. A reboot has three such waits (off, a BMC
    too busy for On, on), and must finish before Pacemaker's own timeout."""
    return math.ceil(max(cloud.timers.fence, cloud.timers.fence_timeout / 3 - 2, 1))


def configuration(
    cloud: Cloud,
    hosts: tuple[Host, ...],
    fence_action: str,
    moved: Iterable[str] = (),
    others: tuple[Host, ...] = (),
) -> Element:
    """The `configuration` element. `moved`: systemd units that each run on one host at a time. `others`: hosts
    outside the cluster that its members can fence."""
    root = Element("configuration")
    options = SubElement(SubElement(root, "crm_config"), "cluster_property_set", id=PROPERTY_SET)
    _nvpairs(options, PROPERTY_SET, properties(cloud, len(hosts) + len(others), fence_action))
    SubElement(root, "nodes")
    resources = SubElement(root, "resources")
    constraints = SubElement(root, "constraints")

    if cloud.anycast:
        _vip_permit(resources)
    else:
        _floating_vips(resources, constraints, cloud)

    for unit in (name.removesuffix(".service") for name in moved):
        _member(resources, agents.primitive(unit))
        _avoid_unfit(constraints, unit)

    for service in sorted(cloud.services):
        for each in managed.resources(cloud, services_in(cloud)[service]):
            _managed(resources, constraints, service, each, floating=not cloud.anycast)

    fenced = [(host, host.bmc) for host in (*hosts, *others) if host.bmc and hosts != (host,)]
    # Each monitor costs 0.3 CPU seconds: once a minute for a hundred hosts would be half a core.
    monitor_interval = f"{max(60, 12 * len(fenced))}s"
    for host, bmc in fenced:
        fence = f"fence-{host.name}"
        redfish = bmc.protocol == "redfish"
        device = _primitive(
            resources,
            fence,
            {"class": "stonith", "type": FENCE_AGENT if redfish else ipmi.FENCE_AGENT},
            {
                "ip": bmc.address,
                "ipport": str(bmc.port),
                **({"systems_uri": bmc.system} if redfish else ipmi.parameters(bmc)),
                "username": bmc.username,
                # A script keeps the password out of the CIB, which crm_mon and cibadmin show.
                "password_script": PASSWORD_SCRIPT.format(host=host.name),
                "pcmk_host_list": host.name,
                "power_timeout": str(power_timeout(cloud)),
                # Under Pacemaker the agent otherwise ignores power_timeout, and waits forever for a failed power-on.
                "disable_timeout": "0",
                **({} if bmc.verify else {"ssl_insecure": "1"}),
            },
        )
        operations = SubElement(device, "operations")
        # Long timeouts, because the monitor runs at low CPU priority.
        _operation(operations, fence, "start", "0s", "60s")
        _operation(operations, fence, "monitor", monitor_interval, "60s")
        if host in hosts:
            # A host must not be trusted to fence itself.
            SubElement(
                constraints,
                "rsc_location",
                {"id": f"{fence}-elsewhere", "rsc": fence, "node": host.name, "score": "-INFINITY"},
            )

    defaults = SubElement(SubElement(root, "rsc_defaults"), "meta_attributes", id="rsc-options")
    _nvpairs(
        defaults,
        "rsc-options",
        {"resource-stickiness": "100", "migration-threshold": "3", "failure-timeout": "60s"},
    )
    _ignore_failed_fence_stops(SubElement(root, "op_defaults"))
    return root


def _ignore_failed_fence_stops(defaults: Element) -> None:
    """Stopping a fence device only ends its monitor, so a failure is no reason to fence the host. As a default this
    also covers a removed device. The score puts it before the guard of `onhost/cib_transition.py`."""
    name = "fournines-fence-stop"
    values = SubElement(defaults, "meta_attributes", id=name, score="2")
    rule = SubElement(values, "rule", id=f"{name}-rule")
    SubElement(rule, "rsc_expression", {"id": f"{name}-class", "class": "stonith"})
    SubElement(rule, "op_expression", id=f"{name}-op", name="stop")
    _nvpairs(values, name, {"on-fail": "ignore"})


def cib(configuration: Element) -> str:
    """A complete CIB for a node's first start, so that the properties apply from the first election."""
    root = Element(
        "cib",
        {"validate-with": "pacemaker-4.0", "admin_epoch": "0", "epoch": "1", "num_updates": "0"},
    )
    root.append(configuration)
    SubElement(root, "status")
    return text(root)


def text(root: Element) -> str:
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode") + "\n"
