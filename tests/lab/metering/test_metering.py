"""A customer's usage and alarms, also through the loss of a controller."""

from __future__ import annotations

import os
import secrets
import time
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest
from drill_support import failed_audits
from everyday_support import connect
from keystoneauth1.exceptions import BadRequest
from running_lab import RunningLab, wait_available, wait_until

from fournines.ops.usage import formats, merge, period
from fournines.ops.usage.model import FIGURES, GIB, HOUR, MIB
from fournines.services.metering.ceilometer import interval

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]
PROJECT = f"metered-{secrets.token_hex(3)}"
HELD = {
    "volume_byte_hours": 3 * GIB,
    "snapshot_byte_hours": GIB,
    "image_byte_hours": MIB,
    "object_byte_hours": 2 * MIB,
    "floating_ip_hours": 1,
    "guest_hours": 0,
}
"""What the customer uses in an hour."""


@pytest.fixture(scope="module")
def customer(built_lab: RunningLab) -> Iterator[Any]:
    """Has a volume without a name, a hidden image and an image without data, which upstream's exporter gets wrong."""
    admin, password = connect(built_lab.state.clouds_yaml, built_lab.cloud.name), secrets.token_hex()
    keystone = admin.identity
    with ExitStack() as undo:
        undo.callback(admin.close)
        undo.callback(keystone.delete_project, project := keystone.create_project(name=PROJECT))
        undo.callback(keystone.delete_user, user := keystone.create_user(name=PROJECT, password=password))
        keystone.assign_project_role_to_user(project, user, keystone.find_role("member"))
        sdk = admin.connect_as(username=PROJECT, password=password, project_name=PROJECT)
        cinder, swift = sdk.block_storage, sdk.object_store
        undo.callback(sdk.close)
        for wanted in ({"size": 2, "name": 'a "b"'}, {"size": 1}):
            volume = cinder.create_volume(**wanted)
            undo.callback(cinder.delete, f"/volumes/{volume.id}?cascade=true")
            wait_available(cinder.get_volume, volume.id)
        cinder.create_snapshot(volume_id=volume.id)
        for hidden in (False, True):
            wanted = {"disk_format": "raw", "container_format": "bare", "os_hidden": hidden}
            image = sdk.image.post("/images", json=wanted, raise_exc=True).json()["id"]
            undo.callback(sdk.image.delete_image, image)
        binary = {"Content-Type": "application/octet-stream"}
        sdk.image.put(f"/images/{image}/file", data=bytes(MIB), headers=binary, raise_exc=True)
        for path, size in (("/box", 0), ("/box/thing", 2 * MIB)):
            swift.put(path, data=bytes(size), raise_exc=True)
            undo.callback(swift.delete, path)
        external = next(sdk.network.networks(is_router_external=True))
        undo.callback(sdk.network.delete_ip, sdk.network.create_ip(floating_network_id=external.id))
        yield sdk


def next_poll(lab: RunningLab) -> int:
    return (int(time.time()) // interval(lab.cloud) + 1) * interval(lab.cloud)


def report(lab: RunningLab, start: int, end: int) -> dict[str, Any]:
    every = interval(lab.cloud)
    wait_until(lambda: period.settled(time.time(), every) >= end, "the period to end", 5 * every)
    return lab.json("usage", "--from", period.written(start), "--to", period.written(end))


def assert_exact(usage: dict[str, Any], project: str, held: dict[str, int]) -> None:
    """Each second is either counted once, or listed as unmeasured."""

    def hours(span: dict[str, Any]) -> float:
        return (period.parse(span["to"]) - period.parse(span["from"])) / HOUR

    (found,) = (each for each in usage["projects"] if each["id"] == project)
    for figure in (each for each in FIGURES if each.name in held):
        gaps = [gap for gap in usage["unmeasured"] if gap["kind"] == figure.kind and not gap["host"]]
        expected = held[figure.name] * (hours(usage) - sum(map(hours, gaps)))
        assert found[figure.name] == pytest.approx(expected, rel=1e-4), figure.name


def assert_guests_exact(usage: dict[str, Any], sdk: Any) -> None:
    running = list(sdk.compute.servers(all_projects=True, status="ACTIVE"))
    assert running
    for project in {each.project_id for each in running}:
        flavors = [each.flavor for each in running if each.project_id == project]
        vcpus, memory = sum(each.vcpus for each in flavors), sum(each.ram for each in flavors) * MIB
        assert_exact(usage, project, {"guest_hours": len(flavors), "vcpu_hours": vcpus, "memory_byte_hours": memory})


def test_usage_is_what_the_customer_holds(lab: RunningLab, customer: Any, sdk: Any):
    start = next_poll(lab)
    usage = report(lab, start, start + interval(lab.cloud))
    assert (usage["unmeasured"], usage["unreachable"]) == ([], {})
    assert_exact(usage, customer.current_project_id, HELD)
    assert_guests_exact(usage, sdk)
    assert f'"\'{PROJECT}"' in lab.nines("usage", "--csv").stdout


def test_an_alarm_sees_its_own_project_only(lab: RunningLab, customer: Any, sdk: Any):
    url = f"{lab.cloud.url('aodh')}/v2/alarms"
    query = f'sum(ceilometer_volume_size{{project="{customer.current_project_id}"}}) or vector(0)'
    with ExitStack() as undo:

        def alarm(client: Any, query: str, value: int, **more: object) -> str:
            rule = {"query": query, "comparison_operator": "eq", "threshold": value}
            body = {"name": f"is-{value}", "type": "prometheus", "prometheus_rule": rule, **more}
            created = client.session.post(url, json=body).json()["alarm_id"]
            undo.callback(client.session.delete, f"{url}/{created}")
            return created

        own = [alarm(customer, query, 3), alarm(customer, 'count(count by (project) ({__name__=~".+"}))', 1)]

        def fired() -> bool:
            time.sleep(2)
            return all(customer.session.get(f"{url}/{each}/state").json() == "alarm" for each in own)

        wait_until(fired, "the customer's alarms")
        foreign = alarm(sdk, query, 0, alarm_actions=["log://"])

        def notified() -> bool:
            time.sleep(2)
            logs = (lab.unit_log(host.name, "aodh-evaluator") for host in lab.cloud.having("control"))
            return any("Notifying" in line and foreign in line for log in logs for line in log)

        wait_until(notified, "the action of an alarm that sees none of the customer's volumes")
        assert {each["alarm_id"] for each in customer.session.get(url).json()} == set(own)
        with pytest.raises(BadRequest):
            alarm(customer, "sum(", 2)


def test_a_controllers_loss_neither_loses_nor_doubles_usage(lab: RunningLab, customer: Any, sdk: Any):
    start = next_poll(lab)
    wait_until(lambda: time.time() > start, "the next poll")
    # Faster probes would starve the returning controller on two slow cores.
    drill = lab.json("drill", "power-loss", "--target", "vip", "--speed", "0.05", timeout=1200)
    end = next_poll(lab)
    usage = report(lab, start, end)
    assert not [gap for gap in usage["unmeasured"] if gap["kind"] in ("guests", "traffic")]
    assert_exact(usage, customer.current_project_id, HELD)
    assert_guests_exact(usage, sdk)
    assert sum(each["sent_bytes"] for each in usage["projects"]) > 0
    (lost,) = drill["hosts"]
    alone = merge.collect(lab.cloud, dict.fromkeys(lab.fleet, lab.fleet[lost]), (start, end))
    assert formats.as_json(alone)["unmeasured_hours"] > usage["unmeasured_hours"], "the others must fill its gap"
    assert "alarm-read" in {probe["name"] for probe in drill["probes"]}
    assert failed_audits(drill) == []
