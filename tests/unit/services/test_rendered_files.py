"""Golden tests of every file that the services and the firewall render for one host of each role: tests/golden/lab,
and tests/golden/metal for real hosts.

`NINES_UPDATE_GOLDEN=1 scripts/test tests/unit/services` regenerates them; review the diff before committing it.
tests/lab validates the same files with the daemons' own checkers.
"""

from __future__ import annotations

import os
import re
from pathlib import Path

import pytest
from edited_cloud import edited
from real_hosts import Metal

from fournines.deploy import firewall
from fournines.model import Cloud
from fournines.model.resources import File, Resource
from fournines.services import catalogue
from fournines.state import Vault

GOLDEN = Path(__file__).parents[2] / "golden"


HOSTS = ("c1", "s1", "n1", "g1")
"""One of each role."""
METAL_HOSTS = ("ctl1", "sto1", "cmp01")


def declared(cloud: Cloud, vault: Vault, host: str) -> list[tuple[str, Resource]]:
    """What each service declares on a host that runs it."""
    here = cloud.host(host)
    running = [name for name, placement in cloud.services.items() if here in placement.hosts]
    return [(name, each) for name in running for each in catalogue()[name].resources(cloud, here, vault)]


def rendered(cloud: Cloud, vault: Vault, host: str) -> dict[str, str]:
    """Path without its leading slash -> content. Programs are excluded; they have their own tests."""
    resources = [*firewall.resources(cloud, cloud.host(host)), *(each for _, each in declared(cloud, vault, host))]
    return {
        resource.path.lstrip("/"): resource.content
        for resource in resources
        if isinstance(resource, File) and not resource.path.startswith(("/usr/", "/etc/fournines/status-"))
    }


@pytest.mark.parametrize("host", HOSTS)
def test_rendered_files_are_as_approved(cloud: Cloud, vault: Vault, host: str):
    compare(rendered(cloud, vault, host), GOLDEN / "lab" / host)


@pytest.mark.parametrize("host", METAL_HOSTS)
def test_rendered_files_of_real_hosts_are_as_approved(metal: Metal, vault: Vault, host: str):
    compare(rendered(metal(cores=64, memory=256), vault, host), GOLDEN / "metal" / host)


def compare(files: dict[str, str], golden: Path) -> None:
    if os.environ.get("NINES_UPDATE_GOLDEN"):
        for path, content in files.items():
            (golden / path).parent.mkdir(parents=True, exist_ok=True)
            (golden / path).write_text(content)
    approved = {str(path.relative_to(golden)): path.read_text() for path in golden.rglob("*") if path.is_file()}
    assert sorted(files) == sorted(approved)
    for path, content in files.items():
        assert content == approved[path], path


def test_programs_compile_and_bundle_their_imports(cloud: Cloud, vault: Vault):
    files = [each for host in HOSTS for _, each in declared(cloud, vault, host) if isinstance(each, File)]
    programs = {file.path: file.content for file in files if file.path.endswith(".py")}
    assert "/usr/local/lib/fournines/galera_member.py" in programs
    for path, program in programs.items():
        compile(program, path, "exec")
        for module in re.findall(r"^from (fournines\S*) import", program, re.M):
            assert f"_bundle('{module}" in program, path


def test_files_with_secrets_are_marked_and_not_world_readable(cloud: Cloud, vault: Vault):
    for name, resource in [each for host in HOSTS for each in declared(cloud, vault, host)]:
        if not isinstance(resource, File):
            continue
        holds = any(word in resource.content for word in ("PASSWORD(", "KEY(", "\nkey = "))
        assert not holds or resource.secret, f"{name}: {resource.path} would show a secret in a diff"
        assert not resource.secret or resource.mode & 0o007 == 0, f"{name}: {resource.path} is world-readable"


@pytest.mark.parametrize("name", sorted(catalogue()))
def test_no_secret_on_a_command_line(cloud: Cloud, vault: Vault, name: str):
    if name == "nova-cell":
        cloud, name = edited(file=GOLDEN.parents[1] / "tests/support/cells.yaml"), "nova-cell.cell2"
    elif name.startswith(("ovn-", "octavia")):
        cloud = edited(file=GOLDEN.parents[1] / "clouds/ovn.yaml")
    elif name == "bgp":
        cloud = edited(file=GOLDEN.parents[1] / "clouds/anycast.yaml")
    elif name == "keystone-replica":
        cloud = edited("identity.standby=RegionTwo", file=GOLDEN.parents[1] / "clouds/regions.yaml")
    service = catalogue()[name]
    if service.terminates_tls:
        cloud = edited("internal={tls: true}", file=GOLDEN.parents[1] / "clouds/lab.yaml")
    if service.arbitrates:
        cloud = edited(f"services.{service.arbitrates}={{tie_breaker: s1}}", file=GOLDEN.parents[1] / "clouds/lab.yaml")
    for step in service.steps(cloud, vault):
        for command in (step.run, step.done):
            argv = " ".join(getattr(command, "argv", ()))
            assert "PASSWORD(" not in argv, step.name
        if "PASSWORD(" in step.run.stdin:
            assert step.run.secret, step.name
    host = cloud.services[name].hosts[0]
    for command in (service.health(cloud, host), service.facts(cloud, host)):
        assert "PASSWORD(" not in " ".join(getattr(command, "argv", ()))
