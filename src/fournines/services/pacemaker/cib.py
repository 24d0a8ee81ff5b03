"""The Pacemaker configuration (CIB) as XML: properties, the VIP, fencing, units that run on one host at a time.

Pure: cloud in, XML text out. Checked offline by `crm_verify` in the tests.
"""

from __future__ import annotations

import math
import xml.etree.ElementTree as ElementTree
from collections.abc import Iterable, Mapping
from xml.etree.ElementTree import Element, SubElement

from fournines.model.cloud import Cloud, Host

PROPERTY_SET = "fournines"
VIP_AGENT = "/usr/lib/ocf/resource.d/fournines/vip"
UNFIT = "unfit"
"""Node attribute of a controller that takes itself out of service (`onhost/outlier.py`)."""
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


def _avoid_unfit(constraints: Element, resource: str) -> None:
    # More than its stickiness; where every host is unfit, it stays.
    fit = SubElement(constraints, "rsc_location", id=f"{resource}-fit", rsc=resource)
    rule = SubElement(fit, "rule", id=f"{resource}-fit-rule", score="1000")
    SubElement(rule, "expression", id=f"{resource}-fit-is", attribute=UNFIT, operation="not_defined")


def _beside_the_dc(constraints: Element, resource: str) -> None:
    # The death of the node that decides where everything runs costs an election before anything is moved: 0.3 to 0.5 s.
    # Less than its stickiness: it moves for nothing else.
    apart = SubElement(constraints, "rsc_location", id=f"{resource}-apart", rsc=resource)
    rule = SubElement(apart, "rule", id=f"{resource}-apart-rule", score="-10")
    SubElement(rule, "expression", id=f"{resource}-apart-is", attribute="#is_dc", operation="eq", value="true")


def properties(cloud: Cloud, fenced: int, fence_action: str) -> dict[str, str]:
    """Cluster options. `fenced`: so many hosts may have to be. `fence_action`: off or reboot."""
    return {
        "cluster-name": cloud.name,
        # Nobody can fence a host that is alone, and nobody needs to.
        "stonith-enabled": "true" if fenced > 1 else "false",
        "stonith-action": fence_action,
        # Who was not seen since all others started still boots, or is dead: after a blackout the slowest host was
        # switched off while it did, or what must run once waited for a BMC without power. The price: a controller that
        # hangs while all others lose power may run such a unit too, for the seconds from its awakening until they meet.
        "startup-fencing": "false",
        "stonith-timeout": f"{cloud.timers.fence_timeout:g}s",
        "no-quorum-policy": "stop",
        # How long a starting node listens for a DC before it calls an election.
        "dc-deadtime": f"{cloud.profile.dc_deadtime_seconds}s",
        # Never reached: on busy hosts Pacemaker does one thing at a time, and the VIP waited behind a fence that could
        # not be carried out, for a minute.
        "load-threshold": "100000%",
        # It sleeps for a second when it is to decide while its own notes of what happened are still being written: seen
        # after 0.1 s in one of three losses of a host, not after this.
        "transition-delay": "200ms",
    }


def power_timeout(cloud: Cloud) -> int:
    """Whole seconds for which the fence agent awaits one change of power. A reboot has three such waits (off, a BMC
    that is too busy for On, on), and must report its success before Pacemaker's own timeout."""
    return math.ceil(max(cloud.timers.fence, cloud.timers.fence_timeout / 3 - 2, 1))


def configuration(
    cloud: Cloud,
    hosts: tuple[Host, ...],
    fence_action: str,
    moved: Iterable[str] = (),
    others: tuple[Host, ...] = (),
) -> Element:
    """The `configuration` element. `moved`: systemd units, of which each runs on one host at a time. `others`: hosts
    that are no members, and can be fenced by these."""
    root = Element("configuration")
    options = SubElement(SubElement(root, "crm_config"), "cluster_property_set", id=PROPERTY_SET)
    _nvpairs(options, PROPERTY_SET, properties(cloud, len(hosts) + len(others), fence_action))
    SubElement(root, "nodes")
    resources = SubElement(root, "resources")
    constraints = SubElement(root, "constraints")

    vip = _primitive(
        resources,
        "vip",
        {"class": "ocf", "provider": "fournines", "type": "vip"},
        {
            "ip": cloud.vip,
            "cidr_netmask": str(cloud.networks["management"].cidr.prefixlen),
            "patience": str(cloud.timers.monitor_patience),
        },
    )
    # One failure is enough: another host's HAProxy is as good. And a majority is: nothing is lost where two hosts have
    # the address for a while, the last one to announce itself is heard, and a BMC may have died with its host.
    moves = {"migration-threshold": "1", "requires": "quorum"}
    _nvpairs(SubElement(vip, "meta_attributes", id="vip-meta"), "vip-meta", moves)
    operations = SubElement(vip, "operations")
    every = f"{cloud.timers.monitor_interval:g}s"
    # It gives its answer by itself, once patience is over; that of an agent that hangs takes longer.
    _operation(operations, "vip", "monitor", every, f"{cloud.timers.monitor_patience + 8}s")
    _operation(operations, "vip", "start", "0s", "30s")
    _operation(operations, "vip", "stop", "0s", "20s")

    _avoid_unfit(constraints, "vip")
    _beside_the_dc(constraints, "vip")

    for name in moved:
        unit = name.removesuffix(".service")
        operations = SubElement(_primitive(resources, unit, {"class": "systemd", "type": unit}, {}), "operations")
        _operation(operations, unit, "monitor", every, "30s")
        # It waits for its database and broker by itself.
        _operation(operations, unit, "start", "0s", "300s")
        _operation(operations, unit, "stop", "0s", "60s")
        _avoid_unfit(constraints, unit)

    fenced = [(host, host.bmc) for host in (*hosts, *others) if host.bmc and hosts != (host,)]
    # A program in Python each time, 0.3 s of a core: for a hundred hosts, once a minute, it would be half a core.
    asked = f"{max(60, 12 * len(fenced))}s"
    for host, bmc in fenced:
        fence = f"fence-{host.name}"
        device = _primitive(
            resources,
            fence,
            {"class": "stonith", "type": FENCE_AGENT},
            {
                "ip": bmc.address,
                "ipport": str(bmc.port),
                "systems_uri": bmc.system,
                "username": bmc.username,
                # A script keeps the password out of the CIB, which crm_mon and cibadmin show.
                "password_script": PASSWORD_SCRIPT.format(host=host.name),
                "pcmk_host_list": host.name,
                "power_timeout": str(power_timeout(cloud)),
                # Under Pacemaker the agent otherwise ignores power_timeout, and waits for ever for an On that failed.
                "disable_timeout": "0",
                **({} if bmc.verify else {"ssl_insecure": "1"}),
            },
        )
        operations = SubElement(device, "operations")
        # It gives way to those who serve.
        _operation(operations, fence, "start", "0s", "60s")
        _operation(operations, fence, "monitor", asked, "60s")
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
    return root


def cib(configuration: Element) -> str:
    """A whole CIB, as a node finds it at its very first start: options hold from the first election on."""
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
