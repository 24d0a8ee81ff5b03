"""`config`, `policy` and per-host options, from the cloud file to the files that hosts get."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest
from oslo_config import cfg
from ruamel.yaml import YAML

from fournines.deploy.agent import oslo as agent
from fournines.deploy.stages import stages
from fournines.design.checks import Design
from fournines.design.checks.overrides import OverridesCheck
from fournines.errors import NinesError, SpecError
from fournines.model import json_schema_of, load
from fournines.model.networks import PublicVip
from fournines.model.resources import File, Unit
from fournines.services import catalogue
from fournines.services.overrides import oslo, schema

ROOT = Path(__file__).parents[4]
CLOUD = """\
name: site
networks:
  management: {cidr: 10.71.0.0/24, vip: 10.71.0.10}
  tunnel: {cidr: 10.71.1.0/24}
  external: {cidr: 10.71.3.0/24}
hosts:
  a1:
    roles: [control, network, compute, storage]
    disks: {a: {}}
    networks: {management: 10.71.0.11, tunnel: 10.71.1.11, external: 10.71.3.11}
  a[2-3]:
    roles: [storage]
    disks: {a: {}}
    networks: {management: "10.71.0.[12-13]"}
  g[1-2]:
    roles: [compute]
    networks: {management: "10.71.0.[21-22]", tunnel: "10.71.1.[21-22]"}
    services: {%s}
services: {%s}
"""
NOVA, COMPUTE = "/etc/nova/nova.conf", "/etc/nova/fournines-compute.conf"
CEPH, GATEWAY = "/etc/ceph/ceph.conf", "/etc/ceph/radosgw.conf"
HORIZON = "/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"


@pytest.fixture
def site(tmp_path):
    def read(services="", group=""):
        path = tmp_path / "cloud.yaml"
        path.write_text(CLOUD % (group, services))
        return load(path, catalogue())

    return read


def declared(cloud, vault):
    """(host, path or unit) -> resource."""
    return {
        (part.host, each.path if isinstance(each, File) else each.name): each
        for stage in stages(cloud, vault)
        for part in stage.parts
        for each in part.resources
        if isinstance(each, File | Unit)
    }


def changed(before, after):
    return {key for key in after if after[key] != before.get(key)}


def values(file, section, name):
    """Every assignment, as oslo.config's parser reads it."""
    sections = {}
    parser = cfg.ConfigParser("", sections)
    cfg.iniparser.BaseParser.parse(parser, file.content.splitlines())
    return sections.get(section, {}).get(name)


def test_nova_reaches_nova_compute_and_the_most_specific_value_wins(site, vault):
    cloud = site(
        "nova: {config: {DEFAULT: {max_concurrent_builds: 7, block_device_allocate_retries: 300},"
        " database: {pool_timeout: 9}}}, nova-compute: {config: {default: {max_concurrent_builds: 6}}}",
        "nova: {config: {DEFAULT: {max_concurrent_builds: 5}}}",
    )
    found = declared(cloud, vault)
    places = [("a1", NOVA), ("a1", COMPUTE), ("g1", COMPUTE), ("g2", COMPUTE)]
    assert [values(found[each], "DEFAULT", "max_concurrent_builds") for each in places] == [["7"], ["6"], ["5"], ["5"]]
    assert values(found["g1", COMPUTE], "DEFAULT", "block_device_allocate_retries") == ["300"]
    assert [values(found["a1", each], "database", "pool_timeout") for each in (NOVA, COMPUTE)] == [["9"], None]
    assert changed(declared(site(), vault), found) == set(places)


def test_neutron_options_go_to_the_files_and_agents_that_have_them(site, vault):
    before = declared(site(), vault)
    found = declared(site("neutron: {config: {ml2: {path_mtu: 1400}, OVS: {of_connect_timeout: 99}}}"), vault)
    agent_file = "/etc/neutron/plugins/ml2/openvswitch_agent.ini"
    ml2 = ("a1", "/etc/neutron/plugins/ml2/ml2_conf.ini")
    assert changed(before, found) == {ml2, *((host, agent_file) for host in ("a1", "g1", "g2"))}
    assert values(found[ml2], "ml2", "path_mtu") == ["1400"]
    assert values(found["g1", agent_file], "ovs", "of_connect_timeout") == ["99"]


@pytest.mark.parametrize(("backend", "own"), [("openvswitch", {"neutron-l3"}), ("ovn", {"ovn-metadata", "octavia"})])
def test_every_service_with_oslo_files_takes_an_option_and_restarts(site, vault, backend, own):
    # nova-cell needs a further cell.
    chosen = {name: {} for name in catalogue() if name in own or name not in ("nova-cell", "octavia")}
    chosen["neutron"] = {"backend": backend, "distributed_floating_ips": False}
    names = [name for name in chosen if catalogue()[name].config_format == "oslo" and catalogue()[name].wanted(chosen)]
    assert {"keystone", "masakari", "nova-compute", *own} < set(names)
    entries = {name: chosen[name] | {"config": {"DEFAULT": {"syslog_log_facility": f"of-{name}"}}} for name in names}
    cloud = site(json.dumps({"ceilometer": {}, **entries})[1:-1])
    for stage in (each for each in stages(cloud, vault) if each.name in names):
        resources = stage.parts[0].resources
        (file,) = (each for each in resources if isinstance(each, File) and f"= of-{stage.name}\n" in each.content)
        assert any(isinstance(each, Unit) and file.path in each.reads for each in resources), stage.name


def test_the_schema_has_every_namespace():
    used = {name for each in catalogue().values() for name in each.oslo}
    assert used.union(*oslo._MORE_NAMESPACES.values()) <= schema.load("oslo")["namespaces"].keys()


def test_a_group_keeps_its_brackets_and_repeats_a_multi_valued_option(site, vault):
    cloud = site(group="""nova-compute: {config: {pci: {device_spec: ['{"address": "0[1-7]:00"}', 'x[1:3]']}}}""")
    file = declared(cloud, vault)["g2", COMPUTE]
    assert values(file, "pci", "device_spec") == ['{"address": "0[1-7]:00"}', "x[1:3]"]


def test_hosts_accept_what_check_accepts(site, vault):
    cloud = site(
        "cinder: {backends: {nas: {volume_driver: acme.Driver}}, unchecked: [acme, nas.tier], config: {"
        "nas: {san_ip: 10.0.0.1, tier: gold}, acme: {zones: [a, b]}, profiler: {enabled: false},"
        " keystone_authtoken: {auth_type: v3applicationcredential, application_credential_id: x}}},"
        " neutron: {config: {nova: {timeout: 9, user_domain_id: default}, designate: {url: 'https://dns'}}},"
        " glance: {config: {image_import_opts: {image_import_plugins: [inject_image_metadata]}}}"
    )
    found = declared(cloud, vault)
    cinder = found["a1", "/etc/cinder/cinder.conf"]
    assert (values(cinder, "nas", "tier"), values(cinder, "acme", "zones")) == (["gold"], ["a,b"])
    glance = found["a1", "/etc/glance/glance-api.conf"]
    assert values(glance, "image_import_opts", "image_import_plugins") == ["[inject_image_metadata]"]
    for file in (each for each in found.values() if isinstance(each, File) and each.oslo):
        assert agent.unknown(json.loads(json.dumps(file.as_data())), schema.load("oslo")) == [], file.path
    assert agent.unknown(replace(cinder, oslo_unchecked=()).as_data(), schema.load("oslo"))


def test_policy_has_a_folder_for_each_service_and_restarts_it(site, vault):
    rules = {"is_ops": "role:ops", "network:attach_external_network": "rule:is_ops or 'a\"b':%(x)s"}
    found = declared(site(f"nova: {{policy: {json.dumps(rules)}}}"), vault)
    for host, name, conf, unit in (("a1", "nova", NOVA, "nova-api"), ("g1", "nova-compute", COMPUTE, "nova-compute")):
        default, folder = values(found[host, conf], "oslo_policy", "policy_dirs")
        assert (default, folder) == ("policy.d", f"/etc/nova/fournines-{name}-policy.d")
        assert YAML(typ="safe").load(found[host, f"{folder}/policy.yaml"].content) == rules
        assert f"{folder}/policy.yaml" in found[host, f"{unit}.service"].reads


def test_neutrons_policy_leaves_its_agents_alone(site, vault):
    found = declared(site("neutron: {policy: {create_network: 'role:admin'}}"), vault)
    assert {host for host, _ in changed(declared(site(), vault), found)} == {"a1"}


def test_a_secret_comes_from_a_file_that_check_does_not_need(site, vault, tmp_path):
    path = tmp_path / "secret"
    cloud = site(
        f"cinder: {{config: {{backend_defaults: {{san_password: {{file: {path}}}}}}}}},"
        f" radosgw: {{config: {{client.rgw: {{rgw_keystone_barbican_password: {{file: {path}}}}}}}}},"
        f" horizon: {{config: {{EMAIL_HOST_PASSWORD: {{file: {path}}}}}}}"
    )
    assert cloud.secret_files() == [path]
    for content in (None, b"", b"\xff", b"hunter2\n\n[DEFAULT]\ndebug = true\n"):
        if content is not None:
            path.write_bytes(content)
        with pytest.raises(NinesError) as raised:
            stages(cloud, vault)
        assert raised.value.code == "OVERRIDE-FILE"
        assert "hunter2" not in str(raised.value)
    path.write_text("hunter2\n")
    files = [each for each in declared(cloud, vault).values() if isinstance(each, File) and "hunter2" in each.content]
    assert {(each.path, each.secret, each.mode) for each in files} == {
        (each, True, 0o640) for each in ("/etc/cinder/cinder.conf", GATEWAY, HORIZON)
    }


def test_ceph_options_reach_every_ceph_conf_and_win_over_narrower_defaults(site, vault):
    cloud = site("ceph: {config: {global: {log max recent: 900}}}", "ceph: {config: {client: {rbd_cache: false}}}")
    found = declared(cloud, vault)
    for key in (("a1", CEPH), ("a2", GATEWAY), ("g1", CEPH)):
        assert [values(found[key], each, "log_max_recent") for each in ("global", "osd")] == [["900"], None]
    assert [values(found[host, CEPH], "client", "rbd_cache") for host in ("a1", "g1")] == [None, ["false"]]


def test_a_gateway_option_changes_only_the_gateways(site, vault):
    found = declared(site("ceph: {config: {client.rgw: {rgw_thread_pool_size: 99}}}"), vault)
    assert changed(declared(site(), vault), found) == {(host, GATEWAY) for host in ("a1", "a2", "a3")}
    assert values(found["a2", GATEWAY], "client.rgw.a2", "rgw_thread_pool_size") == ["99"]


def horizon(cloud, vault):
    names = {"MIDDLEWARE": (), "HORIZON_CONFIG": {}, "TEMPLATES": [{"DIRS": []}]}
    exec(declared(cloud, vault)["a1", HORIZON].content, names)
    return names


def test_horizon_settings_are_python_literals_and_mappings_merge(site, vault):
    cloud = site(
        r"""horizon: {unchecked: [ACME], config: {SITE_BRANDING: "a'\nb = \"1\"", TIME_ZONE: 12, API_RESULT_LIMIT: 5,"""
        " LOGGING: {root: {level: DEBUG}}, ACME: [true, 'true', 22, '22', 010, 1.5, null]}}"
    )
    found = horizon(cloud, vault)
    assert (found["SITE_BRANDING"], found["TIME_ZONE"], found["API_RESULT_LIMIT"]) == ('a\'\nb = "1"', "12", 5)
    assert found["LOGGING"]["root"] == {"handlers": ["console"], "level": "DEBUG"}
    assert repr(found["ACME"]) == "[True, 'true', 22, '22', '010', 1.5, None]"


def test_horizon_knows_the_public_vips(site, vault):
    vips = tuple(PublicVip(ip_address(each), "management") for each in ("10.71.0.9", "2001:db8::9"))
    cloud = site()
    management = replace(cloud.networks["management"], cidr6=ip_network("2001:db8::/64"))
    cloud = replace(cloud, public_vips=vips, networks={**cloud.networks, "management": management})
    assert horizon(cloud, vault)["ALLOWED_HOSTS"][-2:] == ["10.71.0.9", "[2001:db8::9]"]
    origins = values(declared(cloud, vault)["a1", "/etc/glance/glance-api.conf"], "cors", "allowed_origin")
    assert origins == ["https://10.71.0.10,https://10.71.0.9,https://[2001:db8::9]"]


KEY, VALUE, PLACE, NAME = "FILE-UNKNOWN-KEY", "FILE-BAD-VALUE", "FILE-MISPLACED-KEY", "FILE-UNKNOWN-NAME"


def assert_refused(read, line, text, code, word):
    """`^` in the text marks the expected position."""
    with pytest.raises(SpecError) as raised:
        read(text.replace("^", ""))
    (failure,) = raised.value.failures
    column = CLOUD.splitlines()[line - 1].index("%s") + text.index("^") + 1
    assert (failure.code, re.search(r":(\d+:\d+):", failure.message)[1]) == (code, f"{line}:{column}")
    assert word in failure.message.split(": ", 1)[1]


@pytest.mark.parametrize(
    ("text", "code", "word"),
    [
        ("nova: {config: {DEFAULT: {^max_concurent_builds: 1}}}", KEY, "max_concurrent_builds?"),
        ("nova: {config: {^libvrt: {cpu_mode: none, rbd_user: x}}}", KEY, "libvirt?"),
        ("nova: {config: {DEFAULT: {^cpu_mode: none}}}", KEY, "libvirt"),
        ("nova: {config: {DEFAULT: {^quota_cores: 1}}}", KEY, "cores under quota"),
        ("nova: {config: {^debug: true}}", VALUE, "SECTION"),
        ("nova: {config: ^[a]}", VALUE, "mapping"),
        ("nova: {config: {DEFAULT: {^debug: maybe}}}", VALUE, "true or false"),
        ("nova: {config: {DEFAULT: {^debug: }}}", VALUE, '""'),
        ("nova: {config: {DEFAULT: {^debug: [true]}}}", VALUE, "list"),
        ("nova: {config: {DEFAULT: {^max_concurrent_builds: -1}}}", VALUE, "0"),
        ("nova: {config: {libvirt: {^cpu_mode: fast}}}", VALUE, "host-model"),
        ("nova: {config: {libvirt: {^virt_type: kvm}}}", PLACE, "allow_emulation"),
        ("nova: {config: {pci: {^alias: {name: a}}}}", VALUE, "JSON"),
        ("nova: {config: {libvirt: {^rbd_user: {file: secret}}}}", VALUE, "~/"),
        ("nova: {config: {DEFAULT: {debug: on}, default: {^debug: on}}}", "FILE-DUPLICATE-KEY", "DEFAULT.debug"),
        ('nova: {unchecked: [x], config: {x: {^"a = b": 1}}}', VALUE, "letters"),
        ("nova: {^confg: {}}", KEY, "config?"),
        ("neutron-l3: {config: {^ml2_type_vxlan: {vni_ranges: '1:2'}}}", KEY, "unchecked"),
        ("neutron-l3: {^policy: {create_router: '!'}}", PLACE, "neutron-l3"),
        ("keystone: {policy: {^'identity:list_user': '!'}}", KEY, "identity:list_users?"),
        ("keystone: {policy: {^'identity:list_users': 'rule:admin_requird'}}", NAME, "admin_required?"),
        ("keystone: {policy: {^'identity:list_users': 'role:a role:b'}}", VALUE, "role:b"),
        ("keystone: {policy: {^'identity:list_users': 'role: a'}}", VALUE, "KIND:VALUE"),
        ("keystone: {policy: {^'identity:list_users': '(role:a or'}}", VALUE, "incomplete"),
        ("keystone: {policy: {^owner: 'rule:owner'}}", VALUE, "cycle"),
        ("galera: {^config: {mysqld: {a: b}}}", PLACE, "keystone"),
        ("ceph-osd: {^config: {osd: {a: b}}}", PLACE, "under ceph"),
        ("ceph: {config: {osd: {^osd_max_scrub: 1}}}", KEY, "osd_max_scrubs?"),
        ("ceph: {config: {^osds: {osd_max_scrubs: 1}}}", KEY, "osd?"),
        ("ceph: {config: {osd: {^osd_max_scrubs: two}}}", VALUE, "integer"),
        ("ceph: {config: {client: {^admin_socket: /run/$fsid}}}", VALUE, "$NAME"),
        ("ceph: {config: {global: {^rgw_ldap_secret: {file: /a}}}}", PLACE, "client.rgw"),
        ("horizon: {config: {^SITE_BRANDNG: x}}", KEY, "SITE_BRANDING?"),
        ("horizon: {config: {^API_RESULT_LIMIT: many}}", VALUE, "number"),
        ("horizon: {unchecked: ['A=1;B'], config: {^'A=1;B': 1}}", VALUE, "capitals"),
    ],
)
def test_bad_input_under_services(site, text, code, word):
    assert_refused(site, 19, text, code, word)


@pytest.fixture
def per_host(monkeypatch):
    monkeypatch.setattr(type(catalogue()["nova-compute"]), "per_host", ("cpu_model", "cpu_allocation_ratio"))
    monkeypatch.setattr(type(catalogue()["nova"]), "per_host", ("api_processes",))


@pytest.mark.usefixtures("per_host")
@pytest.mark.parametrize(
    ("text", "code", "word"),
    [
        ("^nova-comput: {}", NAME, "nova-compute?"),
        ("nova-compute: {^cpu_modl: x}", KEY, "cpu_model?"),
        ("nova-compute: {cpu_allocation_ratio: ^0}", VALUE, "cpu_allocation_ratio"),
        ("nova-compute: {^resize_confirm_seconds: 1}", PLACE, "services.nova-compute"),
        ("nova-compute: {config: {DEFAULT: {^debgu: true}}}", KEY, "debug?"),
        ("nova-compute: {config: ^x}", VALUE, "mapping"),
        ("^nova: {api_processes: 2}", PLACE, "g1"),
        ("^glance: {config: {DEFAULT: {debug: true}}}", PLACE, "g1"),
        ("^heat: {config: {DEFAULT: {debug: true}}}", PLACE, "heat"),
    ],
)
def test_bad_input_under_hosts(site, text, code, word):
    assert_refused(lambda group: site(group=group), 18, text, code, word)


@pytest.mark.usefixtures("per_host")
def test_a_host_sets_its_own_options(site):
    cloud = site(
        "nova-compute: {cpu_model: Haswell, cpu_allocation_ratio: 2}", "nova-compute: {cpu_allocation_ratio: 1}"
    )
    placement = cloud.services["nova-compute"]
    assert placement.host_options == {"g1": {"cpu_allocation_ratio": 1.0}, "g2": {"cpu_allocation_ratio": 1.0}}
    on = [placement.options_on(cloud.host(name)) for name in ("a1", "g1")]
    assert [(each["cpu_model"], each["cpu_allocation_ratio"]) for each in on] == [("Haswell", 2), ("Haswell", 1)]


@pytest.mark.usefixtures("per_host")
def test_the_json_schema_describes_every_key_of_a_service():
    found = json_schema_of(catalogue())
    services = found["properties"]["services"]["properties"]
    assert all(key["description"] for service in services.values() for key in service["properties"].values())
    assert ("config" in services["ceph"]["properties"], "config" in services["galera"]["properties"]) == (True, False)
    own = found["$defs"]["Host"]["properties"]["services"]["properties"]["nova-compute"]["properties"]
    assert set(own) == {"cpu_model", "cpu_allocation_ratio", "config", "policy", "unchecked"}


def test_overriding_what_availability_rests_on_is_a_finding(site):
    cloud = site(
        "nova: {config: {DEFAULT: {debug: true, service_down_time: 600}, database: {connection: x}}},"
        " ceph: {config: {osd: {osd heartbeat grace: 60, osd_max_scrubs: 2}}},"
        " horizon: {config: {SESSION_ENGINE: x, SITE_BRANDING: x}},"
        " keystone: {policy: {'identity:validate_token': '!', 'identity:list_users': '!'}}",
        "nova-compute: {config: {libvirt: {images_type: qcow2}}}",
    )
    assert sorted((each.code, each.loc[-1]) for each in OverridesCheck().check(Design(cloud))) == [
        ("OVERRIDE-AVAILABILITY", "SESSION_ENGINE"),
        ("OVERRIDE-AVAILABILITY", "identity:validate_token"),
        ("OVERRIDE-AVAILABILITY", "images_type"),
        ("OVERRIDE-AVAILABILITY", "osd heartbeat grace"),
        ("OVERRIDE-AVAILABILITY", "service_down_time"),
        ("OVERRIDE-WIRING", "connection"),
    ]


def test_one_option_in_several_services_is_one_finding(site):
    entry = "{config: {oslo_messaging_rabbit: {rabbit_quorum_queue: false}}}"
    cloud = site(f"nova: {entry}, cinder: {entry}", f"nova-compute: {entry}")
    (finding,) = OverridesCheck().check(Design(cloud))
    assert all(name in finding.why for name in ("nova", "cinder", "nova-compute", "g1"))


@pytest.mark.parametrize(
    "config",
    ["DEFAULT: {global_physnet_mtu: %d}", "ml2: {path_mtu: %d}", "ml2: {physical_network_mtus: ['external:%d']}"],
)
def test_an_mtu_above_the_networks_is_a_finding(site, config):
    for mtu, codes in ((9001, ["OVERRIDE-MTU"]), (1500, [])):
        cloud = site(f"neutron: {{config: {{{config % mtu}}}}}")
        assert [each.code for each in OverridesCheck().check(Design(cloud))] == codes


@pytest.mark.parametrize(
    "text",
    [
        "nova: {config: {DEFAULT: {scheduler_host_subset_size: 3}}}",
        "nova: {policy: {'os_compute_api:os-fping': '!'}}",
        "ceph: {config: {osd: {osd_max_parrots: 3}}}",
        "horizon: {config: {OPENSTACK_MANILA_FEATURES: x}}",
    ],
)
def test_an_unrelated_name_is_not_suggested(site, text):
    with pytest.raises(SpecError) as raised:
        site(text)
    assert raised.value.code == KEY
    assert not re.search("did you mean|choose from", raised.value.message)


def test_the_example_of_the_manual_is_valid(tmp_path):
    example = (ROOT / "docs/deploy/overrides.md").read_text().split("```")[1].removeprefix("yaml\n").split("hosts:")[0]
    path = tmp_path / "cloud.yaml"
    path.write_text((CLOUD % ("", "")).removesuffix("services: {}\n") + example)
    cloud = load(path, catalogue())
    assert sum(bool(each.overrides) for each in cloud.services.values()) == 5
    assert list(OverridesCheck().check(Design(cloud))) == []
