"""Options of Nova whose upstream defaults give wrong results."""

from configparser import ConfigParser

from real_hosts import files

from fournines.cli.clouds import load
from fournines.services import catalogue


def test_a_guests_name_is_in_the_domain_that_neutron_resolves(metal, vault):
    cloud = metal(neutron={"dns_domain": "vm.example.net"})
    compute = cloud.having("compute")[0].name
    for host, path in (("ctl1", "/etc/nova/nova.conf"), (compute, "/etc/nova/fournines-compute.conf")):
        conf = ConfigParser(interpolation=None)
        conf.read_string(files(cloud, vault, host)[path])
        assert conf["api"]["dhcp_domain"] == "vm.example.net"
    agent = files(cloud, vault, cloud.having("network")[0].name)["/etc/systemd/system/neutron-dhcp-agent.service"]
    assert "expand-hosts" in agent, "for ports that Designate publishes"


def test_lists_do_not_skip_a_dead_cell(vault):
    cloud = load("cells")
    (conf,) = catalogue()["nova"].files(cloud, cloud.host("c1"), vault).values()
    assert conf["api"]["list_records_by_skipping_down_cells"] is False
