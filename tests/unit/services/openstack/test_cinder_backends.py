"""Additional Cinder backends are provisioned, and invalid ones are reported with their line in the cloud file."""

import configparser
import json
import subprocess
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from fournines.deploy import stages
from fournines.errors import SpecError
from fournines.model import load
from fournines.model.resources import File, Package
from fournines.services import catalogue
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.onhost import ceph_ensure, ceph_foreign_users

LAB = (Path(__file__).parents[4] / "clouds/lab.yaml").read_text()
CINDER = catalogue()["cinder"]
RBD = {"volume_driver": "cinder.volume.drivers.rbd.RBDDriver"}
NFS = {"volume_driver": "cinder.volume.drivers.nfs.NfsDriver"}
SHARE = {**NFS, "nas_host": "nas.example", "nas_share_path": "/export"}
UUID = "457eb676-33da-42ec-9a8c-9293d545c337"


@pytest.fixture
def with_backend(tmp_path):
    def loaded(backend, name="more", strategy="active-active"):
        options = "".join(f"        {key}: {json.dumps(value)}\n" for key, value in backend.items())
        text = f"services:\n  cinder:\n    strategy: {strategy}\n    backends:\n      {json.dumps(name)}:\n{options}"
        (tmp_path / "lab.yaml").write_text(LAB + text)
        return load(tmp_path / "lab.yaml", catalogue())

    return loaded


def files(service, cloud, host, vault):
    found = catalogue()[service].resources(cloud, cloud.host(host), vault)
    return {each.path: each.content for each in found if isinstance(each, File)}


def section(cloud, vault):
    conf = configparser.ConfigParser(interpolation=None)
    conf.read_string(files("cinder", cloud, "c1", vault)["/etc/cinder/cinder.conf"])
    return conf["more"]


def in_ceph(cloud, vault):
    (step,) = [step for step in CINDER.steps(cloud, vault) if step.name.startswith("create the Ceph pools")]
    return json.loads(step.run.stdin)


@pytest.mark.parametrize(
    "more", [{}, {"rbd_user": "fast"}, {"rbd_secret_uuid": UUID}, {"rbd_user": "fast", "rbd_secret_uuid": UUID}]
)
def test_a_second_rbd_backend_gets_pool_rights_and_secret(with_backend, vault, more):
    cloud, user = with_backend({**RBD, "rbd_pool": "ssd", **more}), more.get("rbd_user", "cinder")
    wanted, backend = in_ceph(cloud, vault), section(cloud, vault)
    assert {*wanted["pools"]} == {"volumes", "ssd", "backups"}
    account = wanted["users"][f"client.{user}"]
    assert {"profile rbd pool=ssd", "profile rbd-read-only pool=images"} <= {*account["caps"]["osd"].split(", ")}
    assert (backend["rbd_user"], backend["rbd_ceph_conf"]) == (user, ceph.CONF)
    assert backend["rbd_secret_uuid"] == more.get("rbd_secret_uuid", ceph.secret_uuid(vault, user))
    assert account["key"] in files("cinder", cloud, "c1", vault)[ceph.keyring_path(user)]
    secrets = files("libvirt", cloud, "g1", vault)
    assert secrets[f"/etc/libvirt/secrets/{backend['rbd_secret_uuid']}.base64"] == account["key"]
    usages = [text.partition("<usage")[2] for path, text in secrets.items() if path.endswith(".xml")]
    assert len(usages) == len({*usages})


def test_an_external_ceph_is_left_to_the_operator(with_backend, cloud, vault):
    other = with_backend({**RBD, "rbd_ceph_conf": "/etc/ceph/other.conf", "rbd_user": "nova", "rbd_pool": "images"})
    assert in_ceph(other, vault) == in_ceph(cloud, vault)
    assert "rbd_secret_uuid" not in section(other, vault)


@pytest.mark.parametrize(("rule", "changed"), [(7, []), (1, ["size"])])
def test_a_pool_with_the_operators_crush_rule_is_left_alone(with_backend, vault, rule, changed):
    wanted = {"ssd": in_ceph(with_backend({**RBD, "rbd_pool": "ssd"}), vault)["pools"]["ssd"]}
    now = {"pool_name": "ssd", "size": 2, "min_size": 2, "crush_rule": rule, "application_metadata": {"rbd": {}}}
    mons = MagicMock()
    mons.must.side_effect = [[now], [{"rule_name": "replicated_host", "rule_id": 1}]]
    assert [command["var"] for _, _, command, _ in ceph_ensure.pools(mons, wanted, "replicated_host")] == changed


def test_a_user_that_the_operator_created_keeps_its_key(with_backend, vault, monkeypatch):
    (obstacle,) = [
        each for each in CINDER.preflight_checks(with_backend({**RBD, "rbd_user": "fast"}), vault) if each.host == "s1"
    ]
    cluster = MagicMock()
    monkeypatch.setattr(ceph_foreign_users, "Cluster", cluster)
    for keys, code in (([], 1), ([ceph.cephx(vault, "client.fast")], 1), (["another"], 0)):
        users = [{"entity": "client.fast", "key": key} for key in keys]
        cluster().__enter__().must.return_value = {"auth_dump": users}
        assert ceph_foreign_users.main(*obstacle.found.argv[3:]) == code


def test_nfs_is_installed_on_volume_and_compute_hosts(with_backend, cloud, vault):
    nfs = with_backend(SHARE, strategy="active-backup")
    parts = [part for stage in stages.stages(nfs, vault) for part in stage.parts]
    assert {part.host for part in parts if Package(name="nfs-common") in part.resources} == {
        "c1",
        "c2",
        "c3",
        "g1",
        "g2",
    }
    assert {*stages.packages(nfs)} - {*stages.packages(cloud)} == {"nfs-common"}
    assert section(nfs, vault)["nas_secure_file_permissions"] == "false"


def test_plan_reports_a_missing_shares_file(with_backend, vault, tmp_path):
    path = tmp_path / "it's shares"
    cloud = with_backend({**NFS, "nfs_shares_config": str(path)}, strategy="active-backup")
    found = {
        each.host: each.found.argv for each in CINDER.preflight_checks(cloud, vault) if str(path) in each.found.argv
    }
    assert {*found} == {"c1", "c2", "c3"}
    assert str(path) in subprocess.run(found["c1"], capture_output=True, text=True, check=True).stdout
    path.touch()
    assert subprocess.run(found["c1"]).returncode == 1


@pytest.mark.parametrize(
    ("backend", "arguments", "key"),
    [
        (SHARE, {}, "volume_driver"),
        (NFS, {"strategy": "active-backup"}, None),
        ({**SHARE, "nas_share_path": "export"}, {"strategy": "active-backup"}, "nas_share_path"),
        (
            {"volume_driver": "cinder.volume.drivers.lvm.LVMVolumeDriver"},
            {"strategy": "active-backup"},
            "volume_driver",
        ),
        ({"volume_driver": "nfs"}, {}, "volume_driver"),
        ({**RBD, "rbd_pool": "images"}, {}, "rbd_pool"),
        ({**RBD, "rbd_pool": "a, allow *"}, {}, "rbd_pool"),
        ({**RBD, "rbd_user": "admin"}, {}, "rbd_user"),
        ({**RBD, "rbd_user": "../x"}, {}, "rbd_user"),
        ({**RBD, "rbd_secret_uuid": "secret"}, {}, "rbd_secret_uuid"),
        ({**RBD, "rbd_ceph_conf": "/etc/ceph/other.conf"}, {}, None),
        ({**RBD, "volume_backend_name": "a\n[database]"}, {}, "volume_backend_name"),
        (RBD, {"name": "database"}, None),
        (RBD, {"name": "a,b"}, None),
    ],
)
def test_an_invalid_backend_is_refused_at_its_line(with_backend, backend, arguments, key):
    with pytest.raises(SpecError) as raised:
        with_backend(backend, **arguments)
    assert raised.value.code == "FILE-SERVICE-CONFIG"
    line = LAB.count("\n") + 5 + ([*backend].index(key) + 1 if key else 0)
    assert f"lab.yaml:{line}:" in str(raised.value)
    assert f"services.cinder.backends.{arguments.get('name', 'more')}{f'.{key}' if key else ''}:" in str(raised.value)
