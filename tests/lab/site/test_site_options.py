"""`config` and `policy` of the cloud file, as the running daemons see them."""

from __future__ import annotations

import json
import os

import pytest

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

READ = """
import sys
from oslo_config import cfg
cfg.CONF.register_opt(cfg.StrOpt(sys.argv[2]))
cfg.CONF(["--config-file", sys.argv[1]])
print(cfg.CONF[sys.argv[2]])
"""
FETCH = """
import html, sys, urllib.request
direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
print(html.unescape(direct.open(sys.argv[1]).read().decode()))
"""


def option(lab, host, path, name):
    return lab.on(host, "python3", "-", path, name, stdin=READ).strip()


def test_the_apis_use_their_options(sdk):
    project = sdk.current_project_id
    assert sdk.compute.get_quota_set_defaults(project).key_pairs == 123
    assert sdk.network.get_quota_default(project).routers == 17


def test_other_daemons_of_a_project_inherit_and_a_host_overrides(lab):
    compute = "/etc/nova/fournines-compute.conf"
    assert [option(lab, host, compute, "max_concurrent_builds") for host in ("a1", "g1")] == ["7", "4"]
    assert option(lab, "a1", "/etc/neutron/dhcp_agent.ini", "dhcp_lease_duration") == "43200"


def test_policy_rules_are_enforced(sdk):
    assert sdk.identity.get("/limits/model").status_code == 403
    assert sdk.block_storage.get("/os-volume-transfer").status_code == 403
    assert sdk.block_storage.get("/volumes").status_code == 200


def test_ceph_daemons_use_their_options(lab):
    osd = "osd." + lab.on("a1", "ceph", "osd", "ls").split()[0]
    assert json.loads(lab.on("a1", "ceph", "tell", osd, "config", "get", "osd_max_scrubs")) == {"osd_max_scrubs": "2"}
    gateway = ("ceph", "--admin-daemon", "/run/ceph/radosgw.asok", "config", "get", "rgw_ldap_searchfilter")
    assert json.loads(lab.on("a1", *gateway)) == {"rgw_ldap_searchfilter": 'a #b; "c"'}


def test_horizon_shows_its_setting(lab):
    url = f"http://{lab.cloud.host('a1').management}:8088/auth/login/"
    assert "Zoe's $cloud" in lab.on("a1", "python3", "-", url, stdin=FETCH)


@pytest.mark.timeout(1800)
def test_an_option_is_added_and_removed_on_the_running_cloud(lab, sdk, tmp_path):
    def quota():
        return sdk.key_manager.get("/quotas").json()["quotas"]["containers"]

    before = quota()
    changed = lab.edited_file(tmp_path, services="  barbican: {config: {quotas: {quota_containers: 33}}}\n")
    lab.nines("apply", file=changed)
    assert quota() == 33
    lab.nines("apply")
    assert quota() == before != 33
