"""The wheel, installed in a fresh virtual environment and run away from the checkout."""

import json
import os
import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).parents[3]


def run(*argv, cwd, **variables):
    env = {key: value for key, value in os.environ.items() if not key.startswith(("PYTHON", "NINES_", "PIP_"))}
    done = subprocess.run(argv, cwd=cwd, env=env | variables, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """The environment. It borrows this one's dependencies, but not the .pth file that points to the checkout."""
    folder = tmp_path_factory.mktemp("wheel")
    run(sys.executable, "-m", "hatchling", "build", "--target", "wheel", "--directory", folder, cwd=REPOSITORY)
    venv.create(folder / "venv", symlinks=True)
    (packages,) = folder.glob("venv/lib/*/site-packages")
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    (wheel,) = folder.glob("*.whl")
    run(folder / "venv/bin/python", "-m", "installer", "--no-compile-bytecode", wheel, cwd=folder)
    return folder / "venv"


@pytest.fixture
def nines(installed, tmp_path):
    state = str(tmp_path / "state")
    return lambda *words, **variables: run(
        installed / "bin/nines", *words, cwd=tmp_path, NINES_STATE=state, **variables
    )


def files(folder):
    return {path.relative_to(folder) for path in folder.rglob("*") if path.is_file() and path.suffix != ".pyc"}


def test_every_file_is_in_the_package(installed):
    (package,) = installed.glob("lib/*/site-packages/fournines")
    assert files(REPOSITORY / "src/fournines") <= files(package)
    for name in ("clouds", "docs"):
        assert files(package / name) == files(REPOSITORY / name)


def test_the_examples_work_from_another_folder(nines, installed):
    assert all(each["place"].startswith(str(installed)) for each in json.loads(nines("check", "lab", "--json")))
    assert json.loads(nines("predict", "lab", "--years", "10", "--json"))["services"]
    nines("init", "small", "--name", "mine")
    assert nines("check", "mine").splitlines()[-1].startswith("mine: 0 errors")


def test_everything_that_up_deploys_renders(installed, tmp_path):
    program = """
import pathlib, fournines.cli.bring_up
from fournines.cli.clouds import load
from fournines.deploy.stages import stages
from fournines.state import Vault
print(fournines.__file__, *(stage.name for stage in stages(load(None), Vault(pathlib.Path("vault")))))
"""
    source, *names = run(installed / "bin/python", "-c", program, cwd=tmp_path).split()
    assert source.startswith(str(installed))
    assert {"galera", "nova", "ceph"} <= set(names)


@pytest.mark.parametrize(
    ("line", "candidates"),
    [
        ("nines pre", ["predict"]),
        ("nines up --no", ["--no-guest"]),
        ("nines check sm", ["small"]),
        ("nines ssh g", ["g1", "g2"]),
        ("nines logs -c small n", ["n1", "n2", "n3"]),
        ("nines ssh -c missing n", []),
    ],
)
def test_completion(nines, line, candidates):
    words = {"COMP_WORDS": line, "COMP_CWORD": str(len(line.split()) - 1)}
    assert nines(_NINES_COMPLETE="complete_bash", **words).split() == candidates
