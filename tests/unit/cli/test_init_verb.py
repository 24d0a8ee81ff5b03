"""`nines init` with a preset."""

from pathlib import Path

import pytest

from fournines.bundled import EXAMPLES
from fournines.cli.clouds import load


@pytest.fixture(autouse=True)
def elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_the_default_is_the_lab_and_is_never_overwritten(nines):
    assert nines("init").code == 0
    assert Path("clouds/lab.yaml").read_text() == (EXAMPLES / "lab.yaml").read_text()
    Path("clouds/lab.yaml").write_text("edited")
    result = nines("init")
    assert (result.code, result.codes) == (1, ["INIT-WRITE-FAILED"])
    assert Path("clouds/lab.yaml").read_text() == "edited"


def test_the_name_selects_the_new_cloud(nines):
    assert nines("init", "metal-example", "--name", "prod").out.splitlines()[-1].endswith("nines check prod")
    assert (load("prod").name, load("prod").provider) == ("prod", "ssh")


def test_printing_writes_nothing(nines):
    assert nines("init", "small", "--out", "-").out == (EXAMPLES / "small.yaml").read_text()
    assert not Path("clouds").exists()


@pytest.mark.parametrize("words", [("labb",), ("../clouds/lab",), ("--name", "A b"), ("lab", "--from-kolla", "a", "b")])
def test_bad_arguments(nines, words):
    assert nines("init", *words).code == 2
    assert not Path("clouds").exists()
