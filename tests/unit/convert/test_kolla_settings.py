"""What single settings of a kolla-ansible site become. Every converted file must also load."""

import pytest
from kolla_site import GLOBALS, INVENTORY, converted, filled_in

CEPH = "glance_backend_ceph: yes\ncinder_backend_ceph: yes\nenable_cinder: yes\n"
DRIVER = "volume_driver = cinder.volume.drivers"
FSID = "00000000-0000-4000-8000-00000000000"


class Result:
    def __init__(self, draft, cloud):
        self.spec, self.cloud, self.text = draft.spec, cloud, draft.text()
        self.services = draft.spec["services"]
        self.dropped = "\n".join(draft.dropped)
        self.notes = "\n".join([*draft.to_fill, *draft.differences, *draft.dropped])


@pytest.fixture
def site(tmp_path):
    def convert(variables="", config=None, *, inventory="", files=None):
        written = {f"config/{name}": text for name, text in (config or {}).items()}
        written |= {"multinode": INVENTORY + inventory, "globals.yml": GLOBALS + variables} | (files or {})
        draft = converted(tmp_path, written)
        return Result(draft, filled_in(tmp_path, draft))

    return convert


@pytest.mark.parametrize(
    "variables",
    ["", CEPH, 'enable_nova: "{{ enable_openstack_core | bool }}"\nenable_cinder: "{{ enable_nova }}"\nenable_ovn: no'],
)
def test_what_the_cloud_has_is_not_listed(site, variables):
    assert site(variables, inventory="[deployment]\nlocalhost\n[bifrost:children]\ndeployment\n").dropped == ""


@pytest.mark.parametrize(
    "line",
    [
        "enable_prometheus: yes",
        "enable_backup: yes",
        "enable_aodh: yes",
        "enable_horizon: no",
        "enable_manila: yes",
        "nova_compute_virt_type: vmware",
        "fernet_token_expiry: soon",
        "kolla_internal_fqdn: api",
        "openstack_region_name: two words",
        "openstack_region_name: r{{ 6 * 7 }}",
        "openstack_region_name: a{{ openstack_region_name }}",
        pytest.param(f"openstack_region_name: r{'{{a}}' * 1900}\na: {'x' * 9000}", id="growth"),
    ],
)
def test_a_variable_that_cannot_be_carried_over_is_listed(site, line):
    result = site(line)
    assert line.partition(":")[0] in result.dropped
    assert (result.services, result.spec.get("region"), result.spec["internal"]) == ({"heat": {}}, None, {})


def test_variables_with_a_counterpart(site):
    result = site(
        "nova_libvirt_cpu_mode: host-passthrough\nenable_designate: yes\ndesignate_ns_record: [a.example, b.example]\n"
        "openstack_service_workers: 3\nnova_api_workers: 5\nglance_logging_debug: True",
        files={"group_vars/compute.yml": "nova_compute_virt_type: qemu"},
    )
    assert result.services["nova-compute"] == {"allow_emulation": True, "cpu_model": "host-passthrough"}
    assert result.services["designate"] == {"processes": "3", "name_servers": ["a.example", "b.example"]}
    assert result.services["nova"]["api_processes"] == "5"
    assert result.services["glance"]["config"] == {"DEFAULT": {"debug": "true"}}
    assert result.dropped == ""


def test_definitions_without_effect_are_listed_with_their_source(site):
    files = {
        "group_vars/all.yml": "nova_compute_virt_type: qemu",
        "group_vars/compute.yml": "openstack_region_name: South",
        "group_vars/gone.yml": "a: 1",
        "host_vars/ctl1": "fernet_token_expiry: 60",
    }
    result = site(files=files)
    assert (result.services, result.cloud.region) == ({"heat": {}}, "RegionOne")
    for words in ("type (group_vars/all.yml)", "name (group_vars/compute.yml)", "gone.yml", "expiry on ctl1"):
        assert words in result.dropped


def test_inventory_values_are_python_literals(site):
    more = "[all:vars]\nansible_port=2200  # moved\nansible_user='ops' # moved\nansible_private_key_file=/a#b\n"
    assert site(inventory=more).spec["provider"] == {"kind": "ssh", "user": "ops", "port": "2200", "key": "/a#b"}


def test_group_priority(site):
    more = "[a]\ncmp1\n[b]\ncmp1\n[a:vars]\nansible_group_priority=5\nansible_user=a\n[b:vars]\nansible_user=b\n"
    assert site(inventory=more).cloud.host("cmp1").ssh.user == "a"


def test_host_names(site):
    config = {"nova/GPU1.Example.net/nova.conf": "[DEFAULT]\ncpu_allocation_ratio = 2\nparrots = 1"}
    result = site("", config, inventory="GPU1.Example.net\nCMP1\ncmp2.example.org\nold_\n")
    assert [host.name for host in result.cloud.hosts][5:] == ["gpu1", "cmp1-7", "cmp2-8", "old"]
    assert result.cloud.services["nova-compute"].host_options == {"gpu1": {"cpu_allocation_ratio": 2}}
    assert "parrots" in result.dropped


@pytest.mark.parametrize("inventory", ["[control]\nc[1:3]\n", "[control]\nc1\n[compute]\ng1\n[storage]\ns1\n"])
def test_small_sites(site, inventory):
    result = site("enable_masakari: yes\nenable_ceilometer: yes", files={"multinode": inventory})
    assert {"heat", "ceilometer", "ceph"} <= {*result.cloud.services}


@pytest.mark.parametrize(
    ("more", "internal", "public"),
    [
        ("", "api.example.org", "api.example.org"),
        ("kolla_external_fqdn: www.example.org", "api.example.org", "www.example.org"),
        ("kolla_external_vip_address: 10.90.2.251", "api.example.org", None),
        ("kolla_enable_tls_internal: yes", None, "api.example.org"),
    ],
)
def test_names_of_the_vips(site, more, internal, public):
    cloud = site(f"kolla_internal_fqdn: API.example.org\n{more}").cloud
    assert (cloud.internal_name, cloud.public and cloud.public.name) == (internal, public)


def test_a_site_too_small_for_ceph_says_so_and_keeps_its_settings(tmp_path):
    draft = converted(tmp_path, {"multinode": "[control]\nc1\n", "globals.yml": "fernet_token_expiry: 7200"})
    assert any(note.startswith("more hosts") for note in draft.to_fill)
    assert draft.spec["services"]["keystone"] == {"token_expiration_seconds": "7200"}


def test_only_secrets_become_files(site):
    config = {
        "nova.conf": "[libvirt]\ninject_password = true\n[vnc]\nvencrypt_client_key = /etc/pki/a.pem\n"
        "[profiler]\nhmac_keys = hunter2\n[DEFAULT]\ninstance_name_template = {{ my_password }}"
    }
    result = site("my_password: hunter2", config)
    assert result.services["nova-compute"]["config"] == {"libvirt": {"inject_password": "true"}}
    assert result.services["nova"]["config"]["vnc"] == {"vencrypt_client_key": "/etc/pki/a.pem"}
    assert result.services["nova"]["config"]["profiler"] == {"hmac_keys": {"file": "FILL-IN"}}
    assert "hunter2" not in result.text


def test_global_conf_reaches_the_services_that_have_the_option(site):
    result = site("", {"global.conf": "[oslo_messaging_rabbit]\nkombu_compression = gzip\nparrots = 1"})
    assert result.services["nova"] == {"config": {"oslo_messaging_rabbit": {"kombu_compression": "gzip"}}}
    assert "placement" not in result.services
    assert ("kombu" in result.dropped, "parrots" in result.dropped) == (False, True)


def test_options_are_read_as_oslo_config_does(site):
    text = "[DEFAULT]\nenable_instance_password = no\n[Filter_Scheduler]\nenabled_filters = A\nenabled_filters = B\n"
    result = site("", {"nova.conf": text + "available_filters = a\navailable_filters = b\n[default]\ndebug = true"})
    assert result.services["nova"]["config"] == {
        "api": {"enable_instance_password": "no"},
        "filter_scheduler": {"enabled_filters": "B", "available_filters": ["a", "b"]},
    }
    assert "[default] debug" in result.dropped


@pytest.mark.parametrize(
    "file", ["cmp1/nova.conf", "nova/nova.conf", "nova-compute.conf", "cinder/cmp1/nova.conf", "nova/nova-api.conf"]
)
def test_a_file_that_the_daemon_does_not_read(site, file):
    result = site("", {file: "[DEFAULT]\ncpu_allocation_ratio = 12"})
    assert "cpu_allocation_ratio" not in str(result.spec)
    assert file in result.dropped


def test_cpu_mode_and_models_combine_across_files(site):
    config = {
        "nova/cmp1/nova.conf": "[libvirt]\ncpu_models = Haswell",
        "nova/cmp2/nova.conf": "[libvirt]\ncpu_mode = custom\ncpu_models = Haswell",
    }
    result = site("nova_libvirt_cpu_mode: host-model", config)
    compute = result.cloud.services["nova-compute"]
    assert [compute.options_on(host)["cpu_model"] for host in compute.hosts] == ["host-model", "Haswell"]
    assert "cmp1/nova.conf: [libvirt] cpu_models" in result.dropped


def test_cinder_backends(site):
    text = (
        "[DEFAULT]\nenabled_backends = rbd-1,Fast,lvm,lost\n[rbd-1]\nrbd_max_clone_depth = 2\n"
        f"[Fast]\n{DRIVER}.rbd.RBDDriver\nrbd_pool = quick\nrbd_user = cinder\nrbd_max_clone_depth = 3\n"
        f"[lvm]\n{DRIVER}.lvm.LVMVolumeDriver\nvolume_group = a\n[off]\n{DRIVER}.rbd.RBDDriver\n"
    )
    result = site(CEPH, {"cinder.conf": text})
    assert result.services["cinder"] == {
        "backends": {"Fast": {"volume_driver": "cinder.volume.drivers.rbd.RBDDriver", "rbd_pool": "quick"}},
        "config": {"ceph": {"rbd_max_clone_depth": "2"}, "fast": {"rbd_max_clone_depth": "3"}},
    }
    assert all(words in result.dropped for words in ("rbd_user", "[lvm] volume_group", "lost", "[off]"))


def test_nfs_needs_active_backup(site):
    text = f"[DEFAULT]\nenabled_backends = nas\n[nas]\n{DRIVER}.nfs.NfsDriver\nnas_host = a\nnas_share_path = /b"
    cinder = site("", {"cinder/cinder-volume.conf": text}).services["cinder"]
    assert (cinder["strategy"], list(cinder["backends"])) == ("active-backup", ["nas"])


@pytest.mark.parametrize(
    ("line", "noted"), [("", True), ("nova_backend_ceph: no", True), ("nova_backend_ceph: yes", False)]
)
def test_partly_on_ceph(site, line, noted):
    assert ("nova_backend_ceph" in site(CEPH + line).notes) == noted


def test_a_second_ceph_is_listed_and_not_mixed_in(site):
    config = {
        "cinder/ceph.conf": f"[global]\nfsid = {FSID}1\nmon_host = mon.example\nrbd cache = false",
        "glance/ceph.conf": f"[global]\nfsid = {FSID}2\nmon_host = 198.51.100.2",
    }
    result = site(CEPH, config)
    assert (result.services["ceph"]["fsid"], result.services["ceph"]["monitors"]) == (f"{FSID}1", "FILL-IN")
    assert all(words in result.dropped for words in ("glance/ceph.conf", "mon_host", "rbd_cache"))


def test_distributed_floating_ips(site):
    result = site("neutron_plugin_agent: ovn\nneutron_ovn_distributed_fip: yes")
    assert result.spec["physical_networks"]["physnet1"]["roles"] == ["network", "compute"]


@pytest.mark.parametrize(
    ("overall", "ml2", "tunnel", "physical"),
    [
        (9000, "", 9000, 9000),
        (9000, "path_mtu = 1600\nphysical_network_mtus = physnet1:1500", 1600, 1500),
        (1500, "path_mtu = 9000", 1500, 1500),
    ],
)
def test_mtus(site, overall, ml2, tunnel, physical):
    config = {"neutron.conf": f"[DEFAULT]\nglobal_physnet_mtu = {overall}", "neutron/ml2_conf.ini": f"[ml2]\n{ml2}"}
    result = site("", config)
    assert (result.cloud.network("tunnel").mtu, result.cloud.physical_networks["physnet1"].mtu) == (tunnel, physical)
    assert "neutron" not in result.services


@pytest.mark.parametrize(("types", "used"), [("", False), ("vxlan,vlan", False), ("vlan", True)])
def test_vlan_ranges_are_for_projects_only_if_vlan_comes_first(site, types, used):
    text = "[ml2_type_vlan]\nnetwork_vlan_ranges = physnet1:300:340"
    result = site(types and f"neutron_tenant_network_types: {types}", {"neutron/ml2_conf.ini": text})
    assert result.cloud.physical_networks["physnet1"].tenant_vlans == (((300, 340),) if used else ())
    assert ("network_vlan_ranges" in result.dropped) != used


def test_a_rule_goes_with_the_rule_that_it_needs(site):
    rules = "mine: role:a or\nidentity:list_users: rule:mine\nidentity:get_user: role:b\n"
    result = site("", {"keystone/policy.yaml": rules, "keystone/policy.json": '{"identity:get_user": "!"}'})
    assert result.services["keystone"] == {"policy": {"identity:get_user": "role:b"}}
    assert all(words in result.dropped for words in ("mine", "identity:list_users", "policy.json"))


def test_identity_providers_are_listed_with_their_counterpart(site):
    """Their mappings cannot be converted, and a provider without `groups` would admit all its users."""
    result = site("keystone_identity_providers: [{name: corp, protocol: openid}]\nkeystone_federation_oidc_scopes: a")
    assert "oidc" not in result.services
    wanted = "`services.oidc` yourself for: keystone_federation_oidc_scopes, keystone_identity_providers"
    assert wanted in " ".join(result.dropped.split())


@pytest.mark.parametrize(
    ("file", "section", "key", "value", "kept"),
    [
        ("cinder.conf", "DEFAULT", "backup_driver", "cinder.backup.drivers.ceph", None),
        ("cinder.conf", "DEFAULT", "backup_driver", "cinder.backup.drivers.ceph.CephBackupDriver", True),
        ("cinder.conf", "DEFAULT", "backup_driver", "vendor.backup.Driver", True),
        ("cinder.conf", "DEFAULT", "scheduler_default_filters", "CapacityFilter,GoneFilter", "CapacityFilter"),
        ("nova.conf", "filter_scheduler", "enabled_filters", "RamFilter, ComputeFilter", "ComputeFilter"),
        ("nova.conf", "filter_scheduler", "weight_classes", "nova.scheduler.weights.all_weighers", True),
        ("nova.conf", "quota", "driver", "nova.quota.DbQuotaDriver", True),
        ("nova/nova-compute.conf", "DEFAULT", "compute_driver", "xenapi.XenAPIDriver", None),
        ("nova/nova-compute.conf", "DEFAULT", "compute_driver", "libvirt.LibvirtDriver", True),
        ("keystone.conf", "token", "provider", "uuid", None),
        ("keystone.conf", "assignment", "driver", "ldap", None),
        ("neutron/l3_agent.ini", "agent", "extensions", "fip_qos,fwaas_v2", "fip_qos"),
        ("neutron.conf", "quotas", "quota_driver", "neutron.db.quota_db.DbQuotaDriver", None),
    ],
)
def test_only_names_that_can_be_loaded_are_carried_over(site, file, section, key, value, kept):
    result = site(config={file: f"[{section}]\n{key} = {value}\n"})
    carried = [each["config"][section][key] for each in result.services.values() if "config" in each]
    assert carried == {None: [], True: [value]}.get(kept, [kept])
    assert (f"{key}: this release cannot load" in result.dropped) is (kept is not True)


@pytest.mark.parametrize("variable", ["kolla_external_vip_interface", "tunnel_interface"])
def test_an_interface_with_two_uses_is_named(site, variable):
    assert f"neutron_external_interface and {variable} both name eth1" in site(f"{variable}: eth1\n").notes


def test_what_is_lost_does_not_read_as_unused(site):
    config = {"glance/ceph.client.glance.keyring": "", "neutron.conf": "[DEFAULT]\nservice_plugins = router,vpnaas\n"}
    result = site(CEPH + "enable_gnocchi: yes\nenable_neutron_sriov: yes\n", config)
    assert "ceph.client.glance.keyring" in result.notes
    assert "keyring" not in result.dropped
    assert "set up `services.ceilometer` yourself for: enable_gnocchi" in result.dropped
    assert "lacks; find out who uses them: enable_neutron_sriov" in result.dropped
    assert "lacks vpnaas;" in result.dropped
