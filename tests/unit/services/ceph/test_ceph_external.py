"""A cloud on an external Ceph: what is placed, rendered and refused."""

from __future__ import annotations

import base64
import json
import struct
from pathlib import Path

import pytest
from real_hosts import files

from fournines.deploy import stages
from fournines.design.checks import Design, run
from fournines.errors import SpecError
from fournines.model import load
from fournines.services import catalogue
from fournines.services.ceph import external

LAB = (Path(__file__).parents[4] / "clouds/lab.yaml").read_text()
NO_STORAGE = LAB[: LAB.index("  s[1-3]:")] + LAB[LAB.index("  g[1-2]:") :]
CEPH = """\
services:
  ceph:
    strategy: external
    fsid: 5d1c6e0a-7b1f-4c55-9a55-0c0ffee00055
    monitors: [10.9.0.1, "mon2.example.net:3301"]
    pools: {vms: their-vms, images: their-images}
    users:
      glance: {key_file: KEYS/glance}
      cinder: {name: openstack, key_file: KEYS/cinder}
"""
FENCER = "      instance-ha: {name: fencer, key_file: KEYS/glance}\n"


def key(secret: bytes, kind: int = 1) -> str:
    return base64.b64encode(struct.pack("<hiih", kind, 1, 0, len(secret)) + secret).decode()


@pytest.fixture
def site(tmp_path):
    (tmp_path / "glance").write_text(key(b"g" * 16))
    (tmp_path / "cinder").write_text(key(b"c" * 16) + "\n")

    def loaded(text: str = NO_STORAGE + CEPH):
        (tmp_path / "site.yaml").write_text(text.replace("KEYS", str(tmp_path)))
        return load(tmp_path / "site.yaml", catalogue())

    return loaded


def test_the_strategy_on_ceph_alone_is_enough(site, vault):
    cloud = site()
    assert {"ceph-osd", "instance-ha"} <= {*cloud.services}
    assert not {"ceph-mgr", "radosgw"} & {*cloud.services}
    tried = {step.name for stage in stages.stages(cloud, vault) for step in stage.steps if "Ceph user" in step.name}
    assert {name.split()[-1] for name in tried} == {"glance", "cinder", "nova"}


def test_clients_use_the_other_partys_names_and_keys(site, vault):
    cloud = site()
    control, compute = files(cloud, vault, "c1"), files(cloud, vault, "g1")
    assert "rbd_store_pool = their-images\nrbd_store_user = glance\n" in control["/etc/glance/glance-api.conf"]
    assert "backup_ceph_user = openstack\n" in control["/etc/cinder/cinder.conf"]
    assert compute["/etc/ceph/ceph.client.nova.keyring"] == f"[client.openstack]\nkey = {key(b'c' * 16)}\n"
    assert {text for path, text in compute.items() if path.endswith(".base64")} == {key(b"c" * 16)}
    assert any("images_rbd_pool = their-vms\n" in text and "rbd_user = openstack" in text for text in compute.values())


def test_a_shared_user_is_granted_all_that_its_services_need(site):
    own = "profile rbd pool=backups, profile rbd pool=their-vms, profile rbd pool=volumes"
    assert external.grant(site(), "openstack") == (
        f'ceph auth caps client.openstack mon "profile rbd" osd "{own}, profile rbd-read-only pool=their-images"'
        f' mgr "{own}"'
    )


@pytest.mark.parametrize("more", ["", FENCER])
def test_instance_ha_blocklists_only_with_a_user(site, vault, more):
    cloud = site(NO_STORAGE + CEPH + more)
    config = json.loads(files(cloud, vault, "c1")["/etc/fournines/instance-ha.json"])
    assert config["refused"].get("g1") == (["10.71.0.41", "10.71.2.41"] if more else None)
    assert ("CEPH-NO-BLOCKLIST" in {each.code for each in run(Design(cloud))}) != bool(more)


def test_the_strategy_without_options_is_only_predicted(site):
    cloud = site(NO_STORAGE + "services: {ceph: {strategy: external}}\n")
    assert (cloud.services["ceph"].built, cloud.services["ceph"].missing) == (False, external.REQUIRED)
    assert "ROLE-STORAGE" not in {each.code for each in run(Design(cloud))}


def test_a_missing_key_file_stops_only_the_deployment(site, vault, tmp_path):
    (tmp_path / "cinder").unlink()
    cloud = site()
    with pytest.raises(SpecError) as caught:
        stages.stages(cloud, vault)
    assert caught.value.code == "CEPH-KEY-UNUSABLE"


@pytest.mark.parametrize(
    ("text", "named"),
    [(key(b"c" * 32, kind=2), "aes256k"), ("[client.x]\nkey = x", "get-key"), ("", "get-key"), ("ü", "get-key")],
)
def test_unusable_keys_are_refused_at_their_line(site, tmp_path, text, named):
    (tmp_path / "cinder").write_text(text)
    with pytest.raises(SpecError, match=rf"site.yaml:\d+:\d+: services.ceph.users.cinder.key_file: .*{named}"):
        site()


@pytest.mark.parametrize(
    ("old", "new", "named"),
    [
        (NO_STORAGE, LAB, "hosts.s1.roles"),
        ("      glance: {key_file: KEYS/glance}\n", "", "users.glance"),
        ("name: openstack", "name: client.openstack", "cinder.name"),
        ("name: openstack", "name: glance", "cinder.name"),
        ("10.9.0.1,", '"10.9.0.1\\nkey = x",', "monitors"),
        ("their-vms", '"a; b"', "pools.vms"),
        ("fsid: 5", "fsid: x", "fsid"),
        ("    pools:", "    classes: [hdd]\n    pools:", "classes"),
    ],
)
def test_refused(site, old, new, named):
    with pytest.raises(SpecError, match=rf"site.yaml:\d+:\d+: .*{named}"):
        site((NO_STORAGE + CEPH).replace(old, new))
