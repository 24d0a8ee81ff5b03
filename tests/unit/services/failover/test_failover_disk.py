"""The program that formats a shared disk, on loop devices."""

import json
import os
import subprocess
import sys

import pytest

from fournines.programs import on_host

pytestmark = pytest.mark.needs("root")

UUID = "12345678-1234-1234-1234-123456789abc"


@pytest.fixture
def device(tmp_path):
    with open(tmp_path / "disk", "wb") as disk:
        disk.truncate(1 << 30)
    path = subprocess.check_output(["losetup", "--find", "--show", disk.name], text=True).strip()
    yield path
    subprocess.run(["losetup", "--detach", path], check=True)


@pytest.fixture
def run(device, tmp_path):
    def on(host, verb, backing=device):
        request = json.dumps({"service": "galera", "backing": backing, "device": backing, "uuid": UUID})
        environment = {**os.environ, "NINES_DISK_STATE": str(tmp_path / host)}
        argv = [sys.executable, "-c", on_host("failover_disk.py"), verb]
        done = subprocess.run(argv, input=request, env=environment, capture_output=True, text=True, check=False)
        return done.returncode, (done.stdout + done.stderr).strip()

    return on


def test_a_blank_disk_is_formatted_once_and_then_seen_by_both(run):
    assert (run("c1", "obstacle"), run("c1", "formatted")) == ((1, ""), (1, ""))
    assert "not the same LUN" in run("c2", "register")[1]
    assert run("c1", "format") == (0, "")
    for host in ("c1", "c2"):
        assert [run(host, verb)[0] for verb in ("obstacle", "formatted", "register", "registered")] == [1, 0, 0, 0]


@pytest.mark.parametrize(("fill", "found"), [("mkfs.ext4 -q {}", "ext4"), ("echo data > {}", "unrecognized data")])
def test_foreign_data_is_never_overwritten(run, device, fill, found):
    subprocess.run(["sh", "-c", fill.format(device)], check=True)
    assert run("c1", "obstacle") == (0, f"{device} (services.galera.device) is not empty ({found})")
    assert run("c1", "format") == (1, f"{device} is not empty ({found})")


def test_a_disk_that_has_lost_its_data_is_refused(run, device):
    assert (run("c1", "format")[0], run("c1", "register")[0]) == (0, 0)
    subprocess.run(["dd", "if=/dev/zero", f"of={device}", "bs=1M", "count=2", "conv=fsync"], check=True)
    assert "is blank, but galera had data" in run("c1", "format")[1]


def test_an_interrupted_format_is_repeated(run, device, tmp_path):
    subprocess.run(["sh", "-c", f"echo half > {device}"], check=True)
    (tmp_path / "c1").mkdir()
    (tmp_path / "c1/galera-disk.begun").write_text(device)
    assert [run("c1", verb)[0] for verb in ("formatted", "format", "formatted")] == [1, 0, 0]


def test_a_missing_device_is_an_obstacle(run, tmp_path):
    assert run("c1", "obstacle", str(tmp_path / "none"))[1].endswith("cannot be read: No such file or directory")
