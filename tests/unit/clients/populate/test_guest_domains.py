"""What the audit reads of libvirt's domains."""

import subprocess

from fournines.clients.populate import domains
from fournines.clients.populate.compare import Unreadable
from fournines.clients.populate.domains import Domain

VIRSH = """#!/bin/sh
case "$*" in
*running) echo a; echo b ;;
*paused) echo ;;
"dumpxml a") printf "<disk>\\n  <auth username='%s'>\\n" nova cinder.2 nova ;;
*) exit $BROKEN ;;
esac
"""
GUEST, DOMAIN = {"id": "a", "host": "g1"}, Domain("running", frozenset({"nova", "cinder.2"}))


def test_the_command_lists_states_and_ceph_users_or_fails(tmp_path):
    (tmp_path / "virsh").write_text(VIRSH)
    (tmp_path / "virsh").chmod(0o755)
    env = {"PATH": f"{tmp_path}:/usr/bin:/bin"}
    output = subprocess.check_output(domains.COMMAND, env=env | {"BROKEN": "0"}, text=True)
    assert domains.parse(output) == {"a": DOMAIN, "b": Domain("running", frozenset())}
    assert subprocess.run(domains.COMMAND, env=env | {"BROKEN": "1"}, capture_output=True).returncode == 1


def test_a_deleted_ceph_user_and_a_second_process_are_found():
    found = domains.fields(GUEST, {"g1": {"a": DOMAIN}, "g2": {"a": DOMAIN}}, {"nova.2", "cinder.2"})
    assert found == {"domains": ["running", "running on g2"], "deleted_ceph_users": ["nova"]}


def test_what_is_unreadable_is_not_empty():
    failure = Unreadable("timed out")
    assert domains.fields(GUEST, {"g1": failure}, failure) == {"domains": failure, "deleted_ceph_users": failure}
    assert domains.fields(GUEST, {"g1": {}, "g2": failure}, None) == {"domains": []}
