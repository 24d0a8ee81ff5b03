"""The configuration digest, which decides whether a campaign can resume."""

from __future__ import annotations

import ast
import io
import os
import shutil
import subprocess
import sys
import tokenize
from dataclasses import replace
from pathlib import Path

import fournines
from fournines.drills.campaign.provenance import configuration
from fournines.model.resources import File
from fournines.model.steps import HostPart, Stage

LAB = Path(__file__).parents[4] / "clouds/lab.yaml"
PRINT_DIGEST = """
import sys
from pathlib import Path
from fournines.deploy.stages import stages
from fournines.drills.campaign.provenance import configuration
from fournines.model import load
from fournines.services import catalogue
from fournines.state import State

cloud = load(Path(sys.argv[1]), catalogue())
print(configuration(stages(cloud, State(cloud.name).vault())))
"""


def stage(*files: File) -> Stage:
    return Stage(name="keystone", after=(), parts=(HostPart(host="c1", resources=files, health=None),))


def test_the_digest_covers_the_configuration_but_no_secret() -> None:
    plain, secret = File(path="/a", content="x"), File(path="/b", content="password", secret=True)
    one = configuration([stage(plain, secret)])
    assert len(one) == 64
    assert configuration([stage(plain, replace(secret, content="another"))]) == one
    others = [
        stage(replace(plain, content="y"), secret),
        stage(plain, replace(secret, mode=0o600)),
        stage(plain),
        stage(plain, replace(secret, secret=False)),
    ]
    assert len({one, *(configuration([each]) for each in others)}) == 5


def reworded(source: str) -> str:
    """Python source with every comment changed, and an extra line in every docstring."""
    lines = source.split("\n")
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        if token.type == tokenize.COMMENT and not token.string.startswith("#!"):
            lines[token.start[0] - 1] += " Reworded."
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            lines[node.lineno - 1] = lines[node.lineno - 1].replace('"""', '"""Reworded.\n', 1)
    return "\n".join(lines)


def test_rewording_on_host_programs_does_not_change_the_digest(tmp_path: Path) -> None:
    """Uses a copy of the package and new processes, since programs are cached and some are read at import."""
    package = tmp_path / "src/fournines"
    shutil.copytree(Path(fournines.__file__).parent, package)

    def digest() -> str:
        env = {**os.environ, "PYTHONPATH": str(package.parent), "NINES_STATE": str(tmp_path / "state")}
        argv = [sys.executable, "-c", PRINT_DIGEST, LAB]
        return subprocess.run(argv, env=env, stdout=subprocess.PIPE, text=True, check=True).stdout

    before = digest()
    for path in package.glob("**/onhost/*.py"):
        path.write_text(reworded(path.read_text()))
    for path in package.glob("**/onhost/*.sh"):
        path.write_text(path.read_text() + "# Reworded.\n")
    (program,) = package.glob("**/onhost/galera_member.py")
    assert '"""Reworded.' in program.read_text()
    assert digest() == before

    program.write_text(program.read_text() + "CHANGED = True\n")
    assert digest() != before, "a change of code does change the digest"
