"""Controllers removed from the cloud file are removed from the Pacemaker and RabbitMQ clusters."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from fournines.model import Cloud
from fournines.model.steps import Check, Command, Step
from fournines.services import catalogue
from fournines.state import Vault

CRM_NODE = """#!/bin/sh
cd {folder}
if [ "$1" = --list ]; then cat nodes; else grep -v " $3 " nodes > left; mv left nodes; fi
"""
RABBITMQCTL = """#!/bin/sh
echo "$2" >> {folder}/forgotten
"""


def double(folder: Path, name: str, text: str) -> None:
    (folder / name).write_text(text.format(folder=folder))
    (folder / name).chmod(0o755)


def exit_status(command: Check, folder: Path, own: tuple[str, str] = ("", "")) -> int:
    """The command's exit status, with the fakes first in PATH. `own`: a path on the host, and its replacement here."""
    assert isinstance(command, Command)
    argv = [word.replace(*own) if own[0] else word for word in command.argv]
    path = f"{folder}:{os.environ['PATH']}"
    return subprocess.run(argv, env={"PATH": path}, capture_output=True, timeout=20, check=False).returncode


def test_pacemaker_drops_removed_nodes(cloud: Cloud, vault: Vault, tmp_path: Path) -> None:
    step: Step = [*catalogue()["pacemaker"].steps(cloud, vault)][-1]
    double(tmp_path, "crm_node", CRM_NODE)
    (tmp_path / "nodes").write_text("1 c1 member\n2 c2 member\n3 c3 member\n")
    assert exit_status(step.done, tmp_path) == 0
    (tmp_path / "nodes").write_text("1 c1 member\n2 c2 member\n7 c30 lost\n3 c3 member\n")
    assert exit_status(step.done, tmp_path) != 0
    assert exit_status(step.run, tmp_path) == 0
    assert (tmp_path / "nodes").read_text() == "1 c1 member\n2 c2 member\n3 c3 member\n"
    assert exit_status(step.done, tmp_path) == 0


def test_rabbitmq_forgets_removed_nodes(cloud: Cloud, vault: Vault, tmp_path: Path) -> None:
    step = next(iter(catalogue()["rabbitmq"].steps(cloud, vault)))
    own = ("/var/lib/rabbitmq/mnesia", str(tmp_path))
    double(tmp_path, "systemctl", "#!/bin/sh\n")
    double(tmp_path, "rabbitmqctl", RABBITMQCTL)
    assert exit_status(step.done, tmp_path, own) == 0, "a new broker knows no nodes"
    (tmp_path / "rabbit@c1").mkdir()
    known = tmp_path / "rabbit@c1/cluster_nodes.config"
    known.write_text("{[rabbit@c1,rabbit@c2,rabbit@c3],[rabbit@c1]}.\n")
    assert exit_status(step.done, tmp_path, own) == 0
    known.write_text("{['rabbit@ctl-4',rabbit@c1,rabbit@c2],[rabbit@c1,rabbit@c2]}.\n")
    assert exit_status(step.done, tmp_path, own) != 0
    assert exit_status(step.run, tmp_path, own) == 0
    assert (tmp_path / "forgotten").read_text() == "rabbit@ctl-4\n"
    double(tmp_path, "systemctl", "#!/bin/sh\nexit 3\n")
    assert exit_status(step.done, tmp_path, own) == 0, "a stopped broker is skipped"
