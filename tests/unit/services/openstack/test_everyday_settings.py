"""Settings that customers' everyday operations depend on, for every service that needs them."""

from __future__ import annotations

import configparser
import re

import pytest
from real_hosts import files

from fournines.errors import SpecError


def configurations(cloud, vault, host):
    for path, text in files(cloud, vault, host).items():
        if path.endswith((".conf", ".ini")) and text.startswith("[") and "uwsgi" not in path and "systemd" not in path:
            parser = configparser.RawConfigParser(strict=False)
            parser.read_string(text)
            yield path, parser


def test_every_api_has_its_official_service_type_for_access_rules(cloud, vault):
    found = {
        path.split("/")[2]: each["keystone_authtoken"]["service_type"]
        for path, each in configurations(cloud, vault, "c1")
        if "keystone_authtoken" in each
    }
    assert found == {
        "aodh": "alarming",
        "barbican": "key-manager",
        "cinder": "block-storage",
        "designate": "dns",
        "glance": "image",
        "heat": "orchestration",
        "masakari": "instance-ha",
        "neutron": "network",
        "nova": "compute",
        "placement": "placement",
    }
    listed = {kind for each in cloud.endpoints.values() for kind in (each.kind, *dict(each.also))}
    assert {*found.values(), "volumev3"} <= listed


def test_barbicans_key_is_the_same_on_all_controllers_and_on_no_other_host(cloud, vault):
    kek = dict(configurations(cloud, vault, "c1"))["/etc/barbican/barbican.conf"]["simple_crypto_plugin"]["kek"]
    having = [host.name for host in cloud.hosts if any(kek in text for text in files(cloud, vault, host.name).values())]
    assert having == ["c1", "c2", "c3"]


def test_glance_accepts_the_chunks_in_which_cinder_and_nova_upload(cloud, vault):
    uwsgi = files(cloud, vault, "c1")["/etc/glance/fournines-glance-api-uwsgi.ini"]
    assert int(re.search(r"^chunked-input-limit = (\d+)$", uwsgi, re.M)[1]) > 1 << 20


def test_compute_hosts_can_read_the_header_of_an_encrypted_volume(cloud, vault):
    keyring = "/etc/ceph/ceph.client.cinder.keyring"
    compute = files(cloud, vault, "g1")
    assert compute[keyring] == files(cloud, vault, "c1")[keyring]
    assert "MALLOC_ARENA_MAX" in compute[compute["/etc/sudoers.d/fournines-nova"].partition("env_file=")[2].strip()]


def test_a_rebuild_waits_minutes_for_cinder_to_reimage_the_volume(cloud, vault):
    nova = dict(configurations(cloud, vault, "g1"))["/etc/nova/fournines-compute.conf"]
    assert nova["DEFAULT"].getint("reimage_timeout_per_gb") >= 120


def dhcp(cloud, vault):
    host = cloud.services["neutron-dhcp"].hosts[0].name
    return dict(configurations(cloud, vault, host))["/etc/neutron/dhcp_agent.ini"]["DEFAULT"]


def test_guests_use_the_hosts_resolvers_unless_the_file_names_others(metal, vault):
    assert dhcp(metal(), vault)["dnsmasq_local_resolv"] == "true"
    cloud = metal(neutron={"resolvers": ["10.9.0.53", "fd00::53"], "dns_domain": "vm.example.net"})
    assert dhcp(cloud, vault)["dnsmasq_dns_servers"] == "10.9.0.53,fd00::53"
    assert dhcp(cloud, vault)["dns_domain"] == "vm.example.net"
    assert "\ndns_domain = vm.example.net.\n" in files(cloud, vault)["/etc/neutron/neutron.conf"]


@pytest.mark.parametrize(
    "options",
    [{"resolvers": ["dns.example"]}, *({"dns_domain": each} for each in ("", "a..b", "a.1", "a\n", "$host", "-a"))],
)
def test_invalid_dns_options_are_refused(metal, options):
    with pytest.raises(SpecError, match=next(iter(options))):
        metal(neutron=options)


def test_only_hosts_on_the_external_network_map_it(cloud, metal, vault):
    path = "/etc/neutron/plugins/ml2/openvswitch_agent.ini"
    assert "bridge_mappings = external:br-external" in files(cloud, vault, "g1")[path]
    assert "bridge_mappings" not in files(metal(), vault, "cmp01")[path]


def test_imported_images_are_converted_to_raw(metal, vault):
    glance = dict(configurations(metal(glance={"import_methods": ["glance-direct"]}), vault, "ctl1"))
    assert glance["/etc/glance/glance-api.conf"]["image_conversion"]["output_format"] == "raw"
