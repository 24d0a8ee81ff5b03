"""The real worker program, with small unittest cases in place of Tempest's."""

import os
import signal
import subprocess
import sys
import time

import pytest

from fournines.clients.tempest.install import WORKER
from fournines.clients.tempest.selection import Group
from fournines.clients.tempest.workers import Launch, run_groups
from fournines.errors import NinesError
from fournines.events import silent

CASES = """
import os, subprocess, unittest

class Mixed(unittest.TestCase):
    def test_pass(self): print("noise")
    def test_fail(self): raise ValueError("first\\nsecond")
    def test_skip(self): self.skipTest("absent")

class Two(unittest.TestCase):
    def test_a(self): pass
    def test_b(self): pass

class BadSetUp(Two):
    @classmethod
    def setUpClass(cls): raise KeyError("up")

class Skipped(Two):
    @classmethod
    def setUpClass(cls): raise unittest.SkipTest("off")

class BadTearDown(Two):
    @classmethod
    def tearDownClass(cls): raise KeyError("down")

class Dies(Two):
    def test_b(self): os._exit(3)

class Validation(unittest.TestCase):
    def test_a(self): self.skipTest(os.environ["VALIDATION"])
    test_verify_hostname = test_a

class Hangs(unittest.TestCase):
    def test_a(self):
        with open("alive", "w") as fifo:
            print("started", file=fifo, flush=True)
            subprocess.run(["sleep", "300"], stdout=fifo)
"""
BOTH = ("test_a", "test_b")


@pytest.fixture
def launch(tmp_path):
    (tmp_path / "x").mkdir()
    for name in ("cases.py", "x/test_create_server.py"):
        (tmp_path / name).write_text(CASES)

    def environment(number, validation):
        return {"PYTHONPATH": str(tmp_path), "PATH": os.defpath, "VALIDATION": str(validation)}

    return Launch((sys.executable, "-P", str(WORKER), "run"), environment, tmp_path, tmp_path / "log")


def results(launch, *groups, concurrency=1, observer=silent):
    found = []
    run_groups(groups, launch, concurrency, found.append, observer)
    return {each.id.removeprefix("cases."): (each.status, each.reason) for each in found}


def test_results_of_tests_and_class_fixtures(launch):
    groups = [Group(f"cases.{name}", BOTH) for name in ("BadSetUp", "Skipped", "BadTearDown")]
    events = []
    mixed = Group("cases.Mixed", ("test_pass", "test_fail", "test_skip"))
    assert results(launch, mixed, *groups, concurrency=2, observer=events.append) == {
        "Mixed.test_pass": ("passed", ""),
        "Mixed.test_fail": ("failed", "ValueError: first second"),
        "Mixed.test_skip": ("skipped", "absent"),
        **{f"BadSetUp.{each}": ("failed", "setUpClass: KeyError: 'up'") for each in BOTH},
        **{f"Skipped.{each}": ("skipped", "off") for each in BOTH},
        **{f"BadTearDown.{each}": ("passed", "") for each in BOTH},
        "BadTearDown.tearDownClass": ("failed", "KeyError: 'down'"),
    }
    assert [each.kind for each in events if each.kind != "wait"] == ["start", "note", "note", "note", "fail"]
    assert "9/9" in events[-1].text


def test_a_dead_worker_fails_its_test_and_is_replaced(launch):
    found = results(launch, Group("cases.Dies", BOTH), Group("cases.Two", BOTH))
    assert [status for status, _ in found.values()] == ["passed", "failed", "passed", "passed"]


def test_each_class_gets_the_validation_that_it_needs(launch):
    with_ssh = Group("x.test_create_server.Validation", ("test_verify_hostname",))
    found = results(launch, with_ssh, Group("cases.Validation", ("test_a",)))
    assert [reason for _, reason in found.values()] == ["True", "False"]


def test_a_worker_that_cannot_start_is_an_error(launch):
    broken = Launch((sys.executable, "-c", "exit(1)"), launch.environment, launch.folder, launch.log)
    with pytest.raises(NinesError) as caught:
        results(broken, Group("cases.Two", BOTH))
    assert caught.value.code == "TEMPEST-WORKER-FAILED"


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_workers_and_their_children_die_with_nines(launch, number):
    os.mkfifo(launch.folder / "alive")
    program = f"""
import signal
from pathlib import PosixPath
from fournines.clients.tempest.workers import Group, Launch, run_groups
signal.signal(signal.SIGINT, signal.default_int_handler)
launch = Launch({launch.argv}, lambda *_: {launch.environment(0, False)}, {launch.folder!r}, {launch.log!r})
run_groups([Group("cases.Hangs", ("test_a",))], launch, 1, print, lambda event: None)
"""
    with subprocess.Popen([sys.executable, "-c", program], stderr=subprocess.DEVNULL) as nines:
        with open(launch.folder / "alive") as fifo:
            assert fifo.readline() == "started\n"
            began = time.monotonic()
            nines.send_signal(number)
            # The pipe ends when its last writer has died.
            assert fifo.read() == ""
        assert time.monotonic() - began < 100
