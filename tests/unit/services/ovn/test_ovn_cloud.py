"""What `backend: ovn` means for hosts, for the prediction and for drills."""

import configparser
import json
from pathlib import Path
from types import SimpleNamespace

import pytest
from edited_cloud import edited, refused

from fournines.clients.prober.selection import probes_of
from fournines.deploy import stages
from fournines.design.predict.structure import Structures
from fournines.design.predict.visible import offered
from fournines.drills import bounds, faults, forecast, targets
from fournines.errors import DrillError
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.overrides import schema

CLOUDS = Path(__file__).parents[4] / "clouds"
OVN = CLOUDS / "ovn.yaml"
CENTRALIZED = "services.neutron.distributed_floating_ips=false"


@pytest.fixture(scope="module")
def ovn():
    return edited(file=OVN)


def files(cloud, vault, host):
    parts = [part for stage in stages.stages(cloud, vault) for part in stage.parts if part.host == host]
    return {each.path: each for part in parts for each in part.resources if isinstance(each, File)}


def ini(file):
    parser = configparser.ConfigParser(interpolation=None, default_section="")
    parser.read_string(file.content)
    return parser


def test_a_cloud_has_one_backend(ovn):
    assert not [name for name in ovn.services if name.startswith(("neutron-", "l3-"))]
    assert not [name for name in edited().services if name.startswith("ovn-")]


@pytest.mark.parametrize(
    ("change", "file", "named"),
    [
        ("services.octavia={}", "lab", "services.neutron.backend"),
        ("services.ovn-db={}", "lab", "ovn-db"),
        ("services.neutron-l3.spread=true", "ovn", "neutron-l3"),
        ("services.neutron.dhcp_agents_per_network=3", "ovn", "dhcp_agents_per_network"),
        ("services.neutron.backend=OVN", "lab", "ovn"),
    ],
)
def test_settings_of_the_other_backend_are_refused(change, file, named):
    assert named in str(refused(change, file=CLOUDS / f"{file}.yaml"))


def test_distributed_floating_ips_need_the_external_network_on_compute_hosts(vault):
    small = CLOUDS / "small.yaml"
    assert "hosts.g1" in str(refused("services.neutron.backend=ovn", file=small))
    cloud = edited("services.neutron.backend=ovn", CENTRALIZED, file=small)
    ml2 = ini(files(cloud, vault, "n1")["/etc/neutron/plugins/ml2/ml2_conf.ini"])
    assert ml2["ovn"]["enable_distributed_floating_ip"] == "false"


@pytest.mark.parametrize("host", ["c1", "g1"])
def test_upstream_knows_every_option(ovn, vault, host):
    known = schema.load("oslo")
    own = [it for path, it in files(ovn, vault, host).items() if it.oslo and ("neutron" in path or "octavia" in path)]
    assert own
    for file in own:
        for section, options in ini(file).items():
            groups = {section, *(group for name, group in file.oslo_groups if name == section)}
            names = {
                name for each in file.oslo for group in groups for name in known["namespaces"][each].get(group, ())
            }
            names |= {"auth_type", *known["auth"].get(options.get("auth_type"), ())}
            names |= {name for where, name in file.oslo_unchecked if where == section}
            assert {*options} <= names, (file.path, section)


def test_compute_hosts_reach_only_the_restricted_port_and_as_themselves(ovn, vault):
    open_to_all = [port.number for port in catalogue()["ovn-db"].listens(ovn) if port.reach != "control"]
    remotes = json.loads(files(ovn, vault, "c1")["/etc/fournines/ovn-sb.json"].content)["remotes"]
    assert [remotes[f"pssl:{port}:10.85.0.11"]["role"] for port in open_to_all] == ["ovn-controller"]
    own = files(ovn, vault, "g1")
    chassis = json.loads(own["/etc/fournines/openvswitch.json"].content)["chassis"]
    assert own["/etc/fournines/ovn-chassis.pem"].content.startswith(f"NODE CERTIFICATE({chassis}:")
    assert "/etc/fournines/ovn-central.pem" not in own


def dependencies(cloud):
    trees = Structures(cloud)
    return {each.name: {it.name for it in trees.of(each).dependencies} for each in offered(cloud)}


def test_the_data_plane_does_not_depend_on_controllers(ovn):
    found = dependencies(ovn)
    assert found["floating-ip"] == found["dhcp"] == {"ovn-controller"}
    assert found["snat"] == found["load-balancer"] == {"ovn-gateway"}
    assert {"ovn-db", "ovn-northd"} <= found["create-guest"]
    assert dependencies(edited(CENTRALIZED, file=OVN))["floating-ip"] == {"ovn-gateway"}


@pytest.mark.parametrize(
    ("changes", "affected"),
    [((), {"balancer-http"}), ((CENTRALIZED,), {"balancer-http", "guest-http", "guest-write", "dhcp-renew"})],
)
def test_a_lost_gateway_affects_only_centralized_traffic(changes, affected):
    cloud, fault = edited(*changes, file=OVN), faults.named("network-node-power-loss")
    found = {
        probe.name: bounds.bound(
            cloud.timers, forecast.affecting(frozenset({"gateway"}), fault, probe, cloud), probe, 0
        )
        for probe in probes_of(cloud)
    }
    assert {name: seconds for name, seconds in found.items() if seconds} == dict.fromkeys(affected, 2.5)


def test_quorum_needs_both_databases():
    both, one = {"nb": "c1", "sb": "c2"}, {"nb": "c1", "sb": None}
    assert catalogue()["ovn-db"].quorum({"c1": both, "c2": both, "c3": one})[0] == 2
    assert catalogue()["ovn-db"].quorum({"c1": one, "c2": one, "c3": {}})[0] == 0


def test_the_target_router_is_the_busiest_gateway_except_in_a_split_brain(ovn):
    def target(**active):
        members = {host: SimpleNamespace(facts={"ready": [*"abc"], "active": [*own]}) for host, own in active.items()}
        views = {host: SimpleNamespace(reachable=True, services={"ovn-gateway": it}) for host, it in members.items()}
        return targets.resolve("router", views, ovn)

    assert target(n1="a", n2="bc") == ("n2",)
    with pytest.raises(DrillError):
        target(n1="ab", n2="bc")
