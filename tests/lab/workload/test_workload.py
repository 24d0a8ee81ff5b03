"""Drills with `--workload`. On two cores the members delay the probes, so only the audits are judged."""

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3000)]

AUDITS = {"operations-ended", "results-hold", "owner-can-delete", "nothing-leaked"}
DRILLS = {
    "vip-off": "power-loss --target vip --audit-before-heal",
    "compute-off": "compute-power-loss --target g1 --audit-before-heal",
    "writer-off": "power-loss --target writer --audit-before-heal",
    "storage-off": "storage-host-power-loss --target s2 --audit-before-heal",
    "network-off": "network-node-power-loss --target n1 --audit-before-heal",
    "broker": "kill --target rabbitmq:c2",
    "broker-frozen": "freeze --target rabbitmq:c1",
    "brokers": "kill --target rabbitmq:all",
    "writer-killed": "kill --target galera:primary",
    "writer-frozen": "freeze --target galera:primary",
    "controller-isolated": "host-isolate --target c2",
    "controller-partitioned": "controller-partition --target c3",
    "haproxy": "kill --target haproxy:primary",
    "conductors": "kill --target nova-conductor:all",
    "cinder-volumes": "kill --target cinder-volume:all",
    "osd": "osd-kill",
    "monitor": "mon-leader-kill",
    "switch": "ovs-kill --target g2",
    "nova-computes": "kill --target nova-compute:all",
    "compute-isolated": "compute-isolate --target g2",
}


@pytest.mark.parametrize("name", DRILLS)
def test_nothing_is_stuck_or_leaked(lab, name):
    seed = str([*DRILLS].index(name))
    flags = ("--workload", "--seed", seed, "--speed", "0.1")
    report = lab.json("drill", *DRILLS[name].split(), *flags, timeout=2900, exits=(0, 1, 7))
    assert "audits" in report, report
    audits = {each["name"]: each for each in report["audits"]}
    print(name, audits["operations-ended"]["detail"], report["void"])
    assert audits.keys() >= AUDITS
    assert [each for each in audits.values() if each["verdict"] != "ok"] == []
