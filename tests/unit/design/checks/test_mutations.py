"""Mutation tests: each single flaw added to the sound design produces findings that were not there before."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from io import StringIO
from typing import Any

import pytest
from ruamel.yaml import YAML

from fournines.design.checks import Finding

Findings = Callable[..., Sequence[Finding]]
Spec = dict[str, Any]
Change = Callable[[Spec], object]
CONTROL, NETWORK = "ctl[1-3]", "net[1-3]"
STORAGE = ("sto[1-2]", "sto[3-4]", "sto[5-6]")
COMPUTE = ("cmp[1-2]", "cmp[3-4]", "cmp[5-6]")


def read(text: str) -> Spec:
    yaml: Any = YAML(typ="safe", pure=True)
    return yaml.load(text)


def written(spec: Spec) -> str:
    stream = StringIO()
    yaml: Any = YAML(typ="safe", pure=True)
    yaml.dump(spec, stream)
    return stream.getvalue()


def put(spec: Spec, *path: str, value: object) -> None:
    """Set `value` at this key path, creating missing mappings."""
    for key in path[:-1]:
        spec = spec.setdefault(key, {})
    spec[path[-1]] = value


def to(*path: str, value: object) -> Change:
    return lambda spec: put(spec, *path, value=value)


def every(*changes: Change) -> Change:
    return lambda spec: [change(spec) for change in changes]


def of_hosts(names: Sequence[str], key: str, value: object) -> Change:
    return every(*(to("hosts", name, key, value=value) for name in names))


def without(spec: Spec, names: Sequence[str], key: str) -> None:
    for name in names:
        del spec["hosts"][name][key]


def controllers(spec: Spec, number: int, racks: str) -> None:
    """Replace the three controllers by `number` of them."""
    host = spec["hosts"].pop(CONTROL)
    text = written(host).replace("[11-13]", f"[11-{10 + number}]").replace("r[1-3]", racks)
    spec["hosts"] = {f"ctl[1-{number}]": read(text), **spec["hosts"]}


def one_of(spec: Spec, name: str, first: str, one: str) -> None:
    """Reduce a host range to its first host. `first` is the range of the last octets, `one` its replacement."""
    host = spec["hosts"].pop(name)
    stem = name.partition("[")[0]
    text = written(host).replace(first, one).replace("r[1-3]", "r1")
    spec["hosts"][f"{stem}1"] = read(text)


def one_compute(spec: Spec) -> None:
    for name in COMPUTE[1:]:
        del spec["hosts"][name]
    one_of(spec, COMPUTE[0], "[41-42]", "41")


def no_network(spec: Spec, network: str) -> None:
    del spec["networks"][network]
    for host in spec["hosts"].values():
        host["networks"].pop(network, None)


def no_role(spec: Spec, names: Sequence[str]) -> None:
    for name in names:
        del spec["hosts"][name]


def no_storage(spec: Spec) -> None:
    no_role(spec, STORAGE)
    del spec["services"]["ceph"]


def no_racks(spec: Spec) -> None:
    del spec["racks"]
    for host in spec["hosts"].values():
        del host["rack"]
    put(spec, "services", "ceph", "failure_domain", value="host")


def one_rack(spec: Spec) -> None:
    for host in spec["hosts"].values():
        host["rack"] = "r1"
    put(spec, "services", "ceph", "failure_domain", value="host")


def one_network_of_controllers(spec: Spec) -> None:
    no_storage(spec)
    no_network(spec, "storage")
    del spec["hosts"][CONTROL]["networks"]["tunnel"]


two, four = partial(controllers, number=2, racks="r[1-2]"), partial(controllers, number=4, racks="r1")
RACKS = ("racks", "r[1-3]")
BMC = ("hosts", CONTROL, "bmc")
CEPH = ("services", "ceph")

MUTATIONS: dict[str, tuple[Change, set[str]]] = {
    # Fencing.
    "controllers without a BMC": (partial(without, names=[CONTROL], key="bmc"), {"FENCE-NONE"}),
    "compute hosts without a BMC": (partial(without, names=COMPUTE, key="bmc"), {"FENCE-COMPUTE"}),
    "controllers and their BMCs on one feed": (of_hosts([CONTROL], "feeds", ["a"]), {"FENCE-FEED", "SPOF-FEED"}),
    "a BMC at its host's own address": (to(*BMC, "address", value="10.20.0.[11-13]"), {"FENCE-PATH"}),
    "a BMC behind its host's only switch": (
        every(of_hosts([CONTROL], "switches", ["s1"]), to(*BMC, "switches", value=["s1"])),
        {"FENCE-PATH", "SPOF-SWITCH", "NET-ONE-LINK"},
    ),
    # Quorum.
    "one controller": (partial(one_of, name=CONTROL, first="[11-13]", one="11"), {"QUORUM-ONE", "SPOF-HOST"}),
    "two controllers": (two, {"QUORUM-TWO"}),
    "four controllers": (four, {"QUORUM-EVEN"}),
    "all voters in one rack": (
        of_hosts([CONTROL], "rack", "r1"),
        {"QUORUM-DOMAIN", "SPOF-RACK"},
    ),
    # Failure domains.
    "one feed": (to(*RACKS, "feeds", value=["a"]), {"SPOF-FEED", "FENCE-FEED"}),
    "one switch": (to(*RACKS, "switches", value=["s1"]), {"SPOF-SWITCH", "NET-ONE-LINK"}),
    "one rack": (one_rack, {"SPOF-RACK"}),
    "no racks": (no_racks, {"DOMAIN-UNKNOWN"}),
    "zones on one switch": (
        every(
            to("racks", value={}),
            *(
                to("racks", f"r{n}", value={"feeds": ["a", "b"], "switches": ["s1"], "zone": f"z{n}"})
                for n in (1, 2, 3)
            ),
        ),
        {"DOMAIN-ZONE"},
    ),
    "one network host": (partial(one_of, name=NETWORK, first="[21-23]", one="21"), {"SPOF-HOST"}),
    # Roles.
    "no storage hosts": (no_storage, {"ROLE-STORAGE"}),
    "no network hosts": (partial(no_role, names=[NETWORK]), {"ROLE-NETWORK"}),
    # Networks.
    "a trunk on one link": (of_hosts([NETWORK], "switches", ["s1"]), {"NET-ONE-LINK"}),
    "a tunnel MTU too small for IPv6": (to("networks", "tunnel", "mtu", value=1300), {"NET-MTU"}),
    "a tunnel MTU of 1500": (to("networks", "tunnel", "mtu", value=1500), {"NET-MTU"}),
    "storage on the management network": (partial(no_network, network="storage"), {"NET-STORAGE-SHARED"}),
    "few addresses": (
        to("networks", "external", value={"cidr": "203.0.113.16/28", "gateway": "203.0.113.17"}),
        {"NET-EXTERNAL-SMALL"},
    ),
    "storage on one of two switches": (to("networks", "storage", "trunk", value=False), {"NET-UNBONDED"}),
    "an unbonded external network": (to("networks", "external", "trunk", value=False), {"NET-UNBONDED"}),
    "no external gateway": (to("networks", "external", "gateway", value=None), {"NET-EXTERNAL-GATEWAY"}),
    "two compute hosts on the external network": (
        to("hosts", COMPUTE[0], "networks", "external", value="203.0.113.[41-42]"),
        {"NET-EXTERNAL-PARTIAL"},
    ),
    "one network that controllers share": (one_network_of_controllers, {"NET-ONE-KNET-LINK"}),
    # Ceph.
    "min_size 1": (to(*CEPH, "min_size", value=1), {"CEPH-MIN-SIZE"}),
    "two replicas": (to(*CEPH, "size", value=2), {"CEPH-SIZE"}),
    "size 2, min_size 2": (
        every(to(*CEPH, "size", value=2), to(*CEPH, "min_size", value=2)),
        {"CEPH-SIZE", "SPOF-RACK"},
    ),
    "size 3, min_size 3": (to(*CEPH, "min_size", value=3), {"SPOF-RACK", "CEPH-MIN-ALL"}),
    "replicas that share a rack": (to(*CEPH, "failure_domain", value="host"), {"CEPH-DOMAIN"}),
    "more data than fit": (to("load", "stored_gigabytes", value=20_000), {"CEPH-CAPACITY"}),
    "one disk instead of two in a rack": (
        of_hosts(STORAGE[:1], "disks", {"d1": {"device": "/dev/disk/by-path/a", "gigabytes": 4000}}),
        {"CEPH-UNEVEN"},
    ),
    "a non-persistent disk name": (
        of_hosts(STORAGE[:1], "disks", {"d1": {"device": "/dev/nvme0n1", "gigabytes": 8000}}),
        {"DISK-NAME"},
    ),
    "too little memory for OSDs": (of_hosts(STORAGE[:1], "memory_gigabytes", 5), {"DISK-MEMORY"}),
    "memory for only slow OSDs": (of_hosts(STORAGE[:1], "memory_gigabytes", 8), {"DISK-MEMORY"}),
    "disks of unknown size": (
        of_hosts(STORAGE, "disks", {"d1": {"device": "/dev/disk/by-path/a"}}),
        {"CEPH-ROOM-UNKNOWN"},
    ),
    # Capacity.
    "more guests than fit without a rack": (to("load", "guest_vcpus", value=600), {"CAPACITY-GUESTS"}),
    "a database larger than its host": (
        every(
            of_hosts([CONTROL], "memory_gigabytes", 8), to("services", "galera", "buffer_pool_megabytes", value=4096)
        ),
        {"CAPACITY-DAEMONS"},
    ),
    "one compute host": (one_compute, {"CAPACITY-ONE-COMPUTE", "SPOF-HOST"}),
    "undeclared guest load": (to("load", "guest_vcpus", value=None), {"CAPACITY-UNKNOWN"}),
    "more requests than two controllers serve": (to("load", "requests_at_once", value=12), {"CAPACITY-API"}),
    # Legacy strategies, and timers.
    "a database on DRBD": (
        every(two, to("services", "galera", "strategy", value="active-backup")),
        {"STRATEGY-DRBD"},
    ),
    "a database on a shared disk": (
        every(two, to("services", "galera", value={"strategy": "active-backup", "disk": "shared"})),
        {"STRATEGY-SHARED-DISK", "SPOF-DISK"},
    ),
    "one volume manager": (to("services", "cinder", value={"strategy": "active-backup"}), {"STRATEGY-BACKUP"}),
    "a tie-breaker where votes were odd": (to("services", "galera", "tie_breaker", value="net1"), {"QUORUM-EVEN"}),
    "an external database": (to("services", "galera", "strategy", value="external"), {"STRATEGY-EXTERNAL"}),
    "consensus timeout below token timeout": (to("timers", "corosync_consensus", value=2.5), {"TIME-ORDER"}),
    "fence timeout below fence time": (to("timers", "fence_timeout", value=8), {"TIME-ORDER"}),
    "grace period below heartbeat interval": (to("timers", "osd_heartbeat_grace", value=5), {"TIME-ORDER"}),
    "query timeout below commit stall": (to("timers", "database_read", value=4), {"TIME-CLIENT"}),
    "RPC timeout below broker failover": (to("timers", "rabbit_ticktime", value=60), {"TIME-CLIENT"}),
    "service_down below broker failover": (to("timers", "service_down", value=20), {"TIME-CLIENT"}),
}


@pytest.fixture(scope="session")
def before() -> dict[str, set[str]]:
    """Caches the sound design's finding codes, which the first test computes."""
    return {}


@pytest.fixture
def baseline(before: dict[str, set[str]], good: str, findings: Findings) -> set[str]:
    if not before:
        found = findings(good)
        assert not [each for each in found if each.severity == "error"]
        before["codes"] = {each.code for each in found}
    return before["codes"]


@pytest.mark.parametrize("name", MUTATIONS)
def test_each_mutation_is_found(name: str, good: str, baseline: set[str], findings: Findings) -> None:
    change, codes = MUTATIONS[name]
    assert not codes & baseline, "the good design has it too"
    spec = read(good)
    change(spec)
    found = {each.code for each in findings(written(spec))}
    assert codes <= found, f"not found: {codes - found}; new: {found - baseline}"


def test_rewriting_the_good_design_changes_nothing(good: str, baseline: set[str], findings: Findings) -> None:
    assert {each.code for each in findings(written(read(good)))} == baseline
