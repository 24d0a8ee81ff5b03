"""Finding the guests that use an old Ceph key. A guest that is missed loses its disks."""

import os
import subprocess
import uuid
from dataclasses import replace
from types import SimpleNamespace

import pytest

from fournines.cli.clouds import load
from fournines.ops.secrets import held
from fournines.services.openstack.nova.guest_keys import Key

OLD, NEW, RUNNING, RESCUED = (str(uuid.UUID(int=number)) for number in range(4))


def domain(guest, secret):
    return f"<domain>\n  <uuid>{guest}</uuid>\n  <secret type='ceph' uuid='{secret}'/>\n</domain>\n"


@pytest.fixture
def holders(tmp_path, monkeypatch):
    """Runs the real script on these files of g1. g2 is skipped."""
    monkeypatch.setattr(held.guest_keys, "outdated", lambda *_: [Key("nova", OLD)])

    def run(host, command):
        if host == "c1":
            assert f"SELECT uuid, '{OLD}' FROM nova.instances WHERE NOT deleted AND host = 'g2'" in command.stdin
            return ""
        assert host == "g1"
        return subprocess.check_output(command.argv, env={**os.environ, "NINES_ROOT": str(tmp_path)}, text=True)

    def find(files):
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        return held.holders(SimpleNamespace(cloud=replace(load("lab"), away=frozenset({"g2"})), vault=None, run=run))

    return find


def test_running_and_rescued_guests_hold_their_key(holders):
    assert holders({"run/libvirt/qemu/b.xml": domain(RESCUED, NEW)}) == {}
    files = {
        "run/libvirt/qemu/a.xml": domain(RUNNING, OLD),
        f"var/lib/nova/instances/{RESCUED}/unrescue.xml": domain(RESCUED, OLD),
    }
    assert holders(files) == {"nova": [RUNNING, RESCUED]}


def test_an_unreadable_definition_is_an_error(holders):
    with pytest.raises(subprocess.CalledProcessError):
        holders({"run/libvirt/qemu/a.xml": ""})
