"""A guest returns although its volumes are in states in which Cinder refuses to attach them."""

from functools import partial

import pytest
from running_lab import wait_until

from fournines.clients.workload.history import History
from fournines.clients.workload.project import open_project
from fournines.clients.workload.resources import BACKUP, SERVER, VOLUME, Resource
from fournines.clients.workload.run import Members

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]

HOST = "OS-EXT-SRV-ATTR:host"
STATES = ["detaching", "backing-up", "attaching", "error_extending"]


def test_the_guest_returns_with_all_its_volumes(lab, tmp_path):
    with open_project(lab.cloud, lab.state.vault()) as project:
        api, member = project.owner, Members(project.owner, History(tmp_path), 0).add("test")
        server = member.create(SERVER, "ACTIVE", {"name": "busy", **project.prepare_servers(member)})
        path = f"{server.path}/os-volume_attachments"
        disks = [member.create(VOLUME, "available", {"size": 1}) for _ in STATES]
        for disk in disks:
            attach = partial(api.call, "POST", "nova", path, {"volumeAttachment": {"volumeId": disk.id}})
            member.change("attach", disk, attach, state="in-use")
        for disk, state in zip(disks[2:], STATES[2:], strict=True):
            project.admin.call("POST", "cinder", f"{disk.path}/action", {"os-reset_status": {"status": state}})
        host = server.read(project.admin)[HOST]
        # Without an operating system, the guest never releases the disk.
        api.call("DELETE", "nova", f"{path}/{disks[0].id}")
        backup = api.call("POST", "cinder", "/backups", {"backup": {"volume_id": disks[1].id, "force": True}})
        saved = Resource(BACKUP, backup["backup"]["id"])

        def backup_daemons(signal):
            for each in lab.cloud.having("control"):
                lab.on(each.name, "systemctl", "kill", f"--signal={signal}", "cinder-backup")

        def states():
            return [(found["state"], len(found["attachments"])) for found in (each.read(api) for each in disks)]

        lab.power(host).power_off()
        backup_daemons("STOP")
        try:
            assert [state for state, _ in states()] == STATES
            wait_until(lambda: disks[1].read(api)["state"] != "backing-up", "the volume's release", 300, 3)
        finally:
            backup_daemons("CONT")
        wait_until(lambda: server.read(project.admin)[HOST] != host, "the evacuation", 600, 3)
        wait_until(lambda: saved.read(api)["state"] in ("available", "error"), "the backup's end", 300, 3)
        print("the backup is", saved.read(api)["state"])
        assert (server.read(api)["state"], states()) == ("ACTIVE", [("in-use", 1)] * len(disks))
        lab.nines("power", "on", host, timeout=900)
        lab.wait_healthy(600)
        assert states() == [("in-use", 1)] * len(disks)
        wait_until(lambda: not project.delete_all(), "an empty project", 400, 3)
