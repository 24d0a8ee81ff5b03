"""A lab whose database, broker and Ceph are external: they run on this machine, at the lab's gateway address."""

from __future__ import annotations

from collections.abc import Generator
from contextlib import ExitStack
from dataclasses import dataclass

import external_servers
import pytest
from external_ceph import external_ceph
from image_sandbox import default_image, default_lab, sandbox
from running_lab import NUMBER, RunningLab

from fournines.deploy import stages
from fournines.events import silent
from fournines.hosts import lab as lab_hosts

ADDRESS = f"10.{NUMBER}.0.1"
CLOUD = f"""\
name: test
sla: 99
provider: {{kind: lab}}
networks:
  management: {{cidr: 10.{NUMBER}.0.0/24, vip: 10.{NUMBER}.0.10}}
  tunnel: {{cidr: 10.{NUMBER}.1.0/24}}
  external: {{cidr: 10.{NUMBER}.3.0/24, vip: 10.{NUMBER}.3.10}}
hosts:
  c1:
    roles: [control, network]
    networks: {{management: 10.{NUMBER}.0.11, tunnel: 10.{NUMBER}.1.11, external: 10.{NUMBER}.3.11}}
  g1:
    roles: [compute]
    networks: {{management: 10.{NUMBER}.0.41, tunnel: 10.{NUMBER}.1.41}}
accept:
  SPOF-HOST: a test
  QUORUM-ONE: a test
"""


@dataclass(frozen=True)
class ExternalLab(RunningLab):
    servers: external_servers.Servers


@pytest.fixture(scope="session")
def external_lab(lab_state: None, tmp_path_factory: pytest.TempPathFactory) -> Generator[ExternalLab]:
    """Ignores `--keep`: the servers' data does not outlive the session."""
    folder, root = tmp_path_factory.mktemp("external"), default_image()
    lab = RunningLab(folder / "test.yaml")
    lab.file.write_text(CLOUD)
    lab.nines("down", "--yes")
    with ExitStack() as stack:
        stack.callback(lab.nines, "down", "--yes")
        # The servers' address exists only once the hosts are up. The hosts keep this image in `nines up`.
        with lab.state.lock("test"):
            lab_hosts.up(lab.cloud, stages.packages(default_lab()), stages.masked(default_lab()), lab.state, silent)
        box = stack.enter_context(sandbox(folder / "sandbox", root))
        servers = external_servers.start(box, folder / "secrets", ADDRESS)
        (folder / "ceph").mkdir()
        ceph = stack.enter_context(external_ceph(folder / "ceph", ADDRESS, image=root))
        lab.file.write_text(f"{CLOUD}services:\n{servers.services}{ceph}")
        lab.nines("up", timeout=1500)
        yield ExternalLab(lab.file, servers)
