"""A member's playbook with Ansible's collection openstack.cloud."""

import json
import os
import subprocess
from contextlib import closing
from pathlib import Path

import ansible_client
import pytest
from everyday_support import connect, ssh
from guest_login import key_pair

from fournines.clients.demo.guest import image as guest_image
from fournines.events import silent

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

PROJECT, PLAYBOOK = "ansible", Path(__file__).with_name("playbook.yaml")


def inventory(sdk):
    network, own = sdk.network, {"project_id": sdk.current_project_id}
    listings = (
        *(each(**own) for each in (network.networks, network.routers, network.security_groups, network.ips)),
        *(sdk.compute.servers(), sdk.compute.keypairs(), sdk.block_storage.volumes(), sdk.object_store.containers()),
        sdk.image.images(owner=sdk.current_project_id),
    )
    return {(type(each).__name__, each.id) for listing in listings for each in listing}


def test_a_second_run_changes_nothing_and_the_teardown_leaves_nothing(built_lab, tmp_path):
    clouds_yaml = Path(built_lab.json("project", "add", PROJECT)["clouds_yaml"])
    key, program = key_pair(tmp_path / "key", "ed25519"), ansible_client.ensure() / "ansible-playbook"
    variables = {"cloud": PROJECT, "image_file": str(guest_image.ensure(silent)), "public_key_file": f"{key}.pub"}
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(tmp_path),
        "LANG": "C.UTF-8",
        "OS_CLIENT_CONFIG_FILE": str(clouds_yaml),
        "ANSIBLE_STDOUT_CALLBACK": "ansible.posix.json",
        "ANSIBLE_PIPELINING": "true",
    }

    def play(*flags):
        """Task -> whether it changed something."""
        argv = [program, PLAYBOOK, "--extra-vars", json.dumps(variables), *flags]
        done = subprocess.run(
            argv, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout[-4000:] + done.stderr
        (only,) = json.loads(done.stdout)["plays"]
        return {each["task"]["name"]: each["hosts"]["localhost"]["changed"] for each in only["tasks"]}

    with closing(connect(clouds_yaml, PROJECT)) as sdk:
        before = inventory(sdk)
        try:
            first = play()
            assert [task for task, changed in first.items() if not changed] == ["boot"]
            created = inventory(sdk)
            assert play() == dict.fromkeys(first, False)
            assert inventory(sdk) == created
            (address,) = sdk.network.ips()
            assert ssh(address.floating_ip_address, key, "cat /sys/block/sdb/size").split() == [str((1 << 30) // 512)]
        finally:
            play("--tags", "teardown")
        assert inventory(sdk) == before
