"""A member's restic and rclone, on S3 and on Swift, while a storage host loses power."""

import json
import os
import random
import secrets
import subprocess
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from everyday_support import connect
from running_lab import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

MEBIBYTES, KIB_PER_S = (1, 1, 2, 4, 24), 512
"""Each upload takes a minute. The largest file has several parts."""


@pytest.fixture
def member(lab):
    with closing(connect(Path(lab.json("project", "add", "tenant")["clouds_yaml"]), "tenant")) as sdk:
        yield sdk


def environment(lab, member, home):
    """The clients' settings. rclone's remotes are `s3:` and `swift:`."""
    key = {"access": secrets.token_hex(16), "secret": secrets.token_hex(16)}
    owner = {"user_id": member.current_user_id, "project_id": member.current_project_id}
    member.identity.create_credential(type="ec2", blob=json.dumps(key), **owner)
    return {
        "PATH": os.environ["PATH"],
        "HOME": str(home),
        "SSL_CERT_FILE": str(lab.state.vault().ca_file),
        **{f"OS_{name.upper()}": value for name, value in member.config.auth.items()},
        "AWS_ACCESS_KEY_ID": key["access"],
        "AWS_SECRET_ACCESS_KEY": key["secret"],
        "RESTIC_PASSWORD": secrets.token_hex(),
        "RCLONE_CONFIG_S3_TYPE": "s3",
        "RCLONE_CONFIG_S3_PROVIDER": "Ceph",
        "RCLONE_CONFIG_S3_ENV_AUTH": "true",
        "RCLONE_CONFIG_S3_ENDPOINT": member.session.get_endpoint(service_type="s3"),
        "RCLONE_CONFIG_S3_UPLOAD_CUTOFF": "8M",
        "RCLONE_CONFIG_SWIFT_TYPE": "swift",
        "RCLONE_CONFIG_SWIFT_ENV_AUTH": "true",
        "RCLONE_CONFIG_SWIFT_CHUNK_SIZE": "8M",
    }


def test_uploads_survive_the_power_loss_of_a_storage_host(lab, member, tmp_path):
    (data := tmp_path / "data").mkdir()
    for number, size in enumerate(MEBIBYTES):
        (data / f"file {number} ü").write_bytes(random.Random(number).randbytes(size << 20))
    options = {"env": environment(lab, member, tmp_path), "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    repositories = (f"s3:{options['env']['RCLONE_CONFIG_S3_ENDPOINT']}/restic-s3", "swift:restic-swift:/")
    remotes = ("s3:rclone-s3", "swift:rclone-swift")

    def run(*argv):
        done = subprocess.run(argv, **options, text=True, timeout=600, check=False)
        assert done.returncode == 0, done.stdout

    def has_objects(container):
        return next(iter(member.object_store.objects(container)), None) is not None

    with ExitStack() as cleanup:
        cleanup.callback(empty, member, run)
        for each in repositories:
            run("restic", "-r", each, "init")
        for each in remotes:
            run("rclone", "mkdir", each)
        commands = [("restic", "-r", each, f"--limit-upload={KIB_PER_S}", "backup", data) for each in repositories]
        commands += [("rclone", f"--bwlimit={KIB_PER_S}k", "copy", data, each) for each in remotes]
        uploads = [cleanup.enter_context(subprocess.Popen(argv, **options, text=True)) for argv in commands]
        for each in uploads:
            cleanup.callback(each.kill)
        wait_until(lambda: has_objects("rclone-s3") and has_objects("rclone-swift"), "the first files", 120, 1)
        lab.power("s2").power_off()
        cleanup.callback(lab.wait_healthy, 600)
        cleanup.callback(lab.nines, "power", "on", "s2", timeout=900)
        assert [each.poll() for each in uploads] == [None] * 4, "an upload ended before the fault"
        for each in uploads:
            output, _ = each.communicate(timeout=900)
            assert each.returncode == 0, output
        for each in repositories:
            run("restic", "-r", each, "check", "--read-data")
        for each in remotes:
            run("rclone", "check", "--download", data, each)


def empty(member, run):
    for container in list(member.object_store.containers()):
        run("rclone", "purge", f"s3:{container.name}")
