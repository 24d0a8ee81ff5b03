"""Storage benchmarks (see scripts/bench). Each row shows target, measurement and load average. Arguments are passed to
`nines drill`, such as `--speed 0.5` on a slow machine.
"""

from __future__ import annotations

import json
import secrets
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from statistics import median
from typing import Any

from bench import lab_file, nines, row, run_drill, timed
from openstack.config import OpenStackConfig
from openstack.connection import Connection

from fournines.deploy.apply import apply
from fournines.deploy.stages import masked, packages, stages
from fournines.events import silent
from fournines.hosts import lab, run
from fournines.hosts.fleet import fleet
from fournines.hosts.nspawn import Nspawn
from fournines.model import Cloud, load
from fournines.model.steps import Stage
from fournines.services import catalogue
from fournines.services.ceph import cluster as ceph
from fournines.state import State

STALLS = (
    ("osd-kill", "2 s"),
    ("storage-host-power-loss", "15 s"),
    ("storage-host-isolate", "15 s"),
    ("mon-leader-kill", "0 s"),
)
MIB = 1 << 20


def ceph_only(full: Cloud) -> Cloud:
    """The cloud reduced to its storage hosts and Ceph, without Ceph's clients."""
    hosts = full.having("storage")
    names = ("ceph", "ceph-mgr", "ceph-osd")
    return replace(full, hosts=hosts, services={name: full.services[name] for name in names})


def deploy_ceph(file: Path) -> None:
    """Time Ceph's deployment on running hosts, with the full cloud's pools, until all PGs are active+clean."""
    full = load(file, catalogue())
    cloud, state = ceph_only(full), State(full.name)
    with state.lock("bench"):
        lab.up(cloud, packages(full), masked(full), state, silent)
        hosts, vault = fleet(cloud, state), state.vault()
        names = {"images": 1, "volumes": 2, "vms": 2, "backups": 1}
        pools = [ceph.Pool(name, share=share) for name, share in names.items()]
        pool_stage = Stage(
            name="pools",
            after=("ceph-osd",),
            parts=(),
            steps=(ceph.provide(full, vault, "bench", pools=pools, users={}),),
        )

        def build() -> None:
            apply((*stages(cloud, vault), pool_stage), hosts, silent, state.journal)
            until(lambda: clean(hosts["s1"]))

        row("Ceph deployment until active+clean", "30 s", f"{timed(build)[0]:.1f} s")


def clean(host: Any) -> bool:
    """Whether the pools exist and every placement group is active+clean."""
    status = json.loads(run(host, ["ceph", "status", "--format", "json"]))["pgmap"]
    states = {each["state_name"]: each["count"] for each in status["pgs_by_state"]}
    return set(states) == {"active+clean"} and status["num_pools"] > 4


def until(condition: Callable[[], bool], timeout: float = 120) -> None:
    end = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > end:
            raise SystemExit(f"timed out after {timeout:g} s")
        time.sleep(0.1)


def clone(file: Path) -> None:
    """Time bootable volumes from a 200 MB image, each from the request until it is `available`."""
    name = load(file, catalogue()).name
    config = OpenStackConfig(config_files=[str(State(name).clouds_yaml)], load_envvars=False)
    sdk: Any = Connection(config=config.get_one(cloud=name))
    with tempfile.NamedTemporaryFile() as raw:
        raw.write(secrets.token_bytes(MIB) * 200)
        raw.flush()
        options = {"disk_format": "raw", "container_format": "bare", "wait": True, "validate_checksum": False}
        image = sdk.image.create_image(name="bench", filename=raw.name, **options)

    def make() -> None:
        volume = sdk.block_storage.create_volume(size=1, name="bench", image_id=image.id)
        until(lambda: sdk.block_storage.get_volume(volume.id).status == "available")

    took = sorted(timed(make)[0] for _ in range(9))
    row("bootable volume of a 200 MB image, median of 9", "2 s", f"{median(took):.2f} s")
    row("  fastest - slowest", "-", f"{took[0]:.2f} - {took[-1]:.2f} s")
    for volume in sdk.block_storage.volumes(name="bench"):
        sdk.block_storage.delete_volume(volume)
    until(lambda: not list(sdk.block_storage.volumes(name="bench")))
    sdk.image.delete_image(image)


def stall(report: dict[str, Any], probe: str) -> str:
    outage = next(each for each in report["probes"] if each["name"] == probe)["interruption"]
    return f"{outage['lower_s']:.2f} - {outage['upper_s']:.2f} s"


def durability(report: dict[str, Any]) -> str:
    lost = next(audit for audit in report["audits"] if audit["name"] == "acknowledged-blocks")
    return f"{lost['verdict']}: {lost['detail'].split(' written by ')[0]}"


def main() -> None:
    options = sys.argv[1:]
    with lab_file("cs") as file:
        deploy_ceph(file)
        nines("up", str(file))
        for drill, target in STALLS:
            report = run_drill(file, drill, *options)
            row(f"{drill}, block writes", target, stall(report, "block-write"))
            row("  acknowledged blocks", "none lost", durability(report))
        report = run_drill(file, "two-storage-hosts", *options)
        row("two-storage-hosts, acknowledged blocks", "none lost", durability(report))
        report = run_drill(file, "radosgw-kill", *options)
        row("radosgw-kill, S3 puts", "2 s", stall(report, "s3-put"))
        row("  S3 gets", "2 s", stall(report, "s3-get"))
        # Run this last: right after `up` the daemons are still busy, and cloning takes at least twice as long.
        clone(file)
        hosts = [host for host in fleet(load(file, catalogue()), State("bench")).values() if isinstance(host, Nspawn)]
        used = sum(host.usage().pss_bytes for host in hosts if host.name.startswith("s"))
        row("memory of all storage hosts after drills (PSS)", "1.4 GB", f"{used / 1e9:.2f} GB")


if __name__ == "__main__":
    main()
