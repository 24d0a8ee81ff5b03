"""A changed Pacemaker definition fences no host, and real failures still do.

Failures are injected only into copies of the cluster's CIB, on which `crm_simulate` runs Pacemaker's scheduler.
"""

from __future__ import annotations

import copy
import os
import re
import time
from xml.etree.ElementTree import Element, tostring

import pytest
from running_lab import RunningLab

from fournines import hosts
from fournines.model.steps import Command
from fournines.programs import on_host
from fournines.services import services_in
from fournines.services.pacemaker import cib, restart
from fournines.services.pacemaker.onhost.cib import merged
from fournines.services.pacemaker.onhost.cib_transition import GUARD_S, guarded, is_guarded, parse

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def live(lab: RunningLab) -> Element:
    return parse(lab.on("c1", "cibadmin", "--query"))


def holder(lab: RunningLab, resource: str) -> str:
    return lab.on("c1", "crm_resource", "--locate", "--quiet", "--resource", resource).strip()


def desired(lab: RunningLab) -> Element:
    return services_in(lab.cloud)["pacemaker"]._configuration(lab.cloud)


def changed(configuration: Element, resource: str, how: str = "changed") -> Element:
    """With other parameters for the resources whose names start so, or without those resources."""
    result = copy.deepcopy(configuration)
    for section in (*result.iter("resources"), *result.iter("constraints")):
        for each in [it for it in section if it.get("rsc", it.get("id", "")).startswith(resource)]:
            if how == "removed":
                section.remove(each)
            for pair in each.iter("nvpair"):
                if pair.get("name") in ("power_timeout", "patience"):
                    pair.set("value", str(int(pair.get("value", "")) + 1))
    return result


def victims(lab: RunningLab, root: Element, *injected: str) -> list[str]:
    output = lab.on("c1", "crm_simulate", "--xml-pipe", "--run", *injected, stdin=tostring(root, "unicode"))
    assert "Transition Summary" in output
    return re.findall(r"\* Fence \(\w+\) (\S+)", output)


def run(lab: RunningLab, host: str, *commands: object) -> None:
    for command in commands:
        assert isinstance(command, Command)
        hosts.run(lab.fleet[host], command.argv, stdin=command.stdin, timeout=command.timeout)


def replace(lab: RunningLab, configuration: Element) -> None:
    for verb in ("replace", "check"):
        argv = ("python3", "-c", on_host("cib.py"), verb)
        hosts.run(lab.fleet["c1"], argv, stdin=cib.text(configuration), timeout=restart.TIMEOUT_S)


def fence_history(lab: RunningLab) -> str:
    return lab.on("c1", "stonith_admin", "--history", "*", "--verbose")


@pytest.mark.parametrize(
    ("resource", "how"),
    [*((name, how) for name in ("fence-g1", "vip") for how in ("changed", "removed")), ("instance-ha", "removed")],
)
def test_a_failed_stop_fences_only_outside_a_change(lab: RunningLab, resource: str, how: str) -> None:
    host, new = holder(lab, resource), merged(live(lab), changed(desired(lab), resource, how))
    # As the DC records a stop that gives no result.
    history = new.find(f".//node_state[@uname='{host}']//lrm_resource[@id='{resource}']")
    assert history is not None
    del history[1:]
    timeout = {"op-status": "2", "rc-code": "1", "interval": "0", "last-rc-change": str(int(time.time()) + 600)}
    history[0].attrib.update(timeout, operation="stop", operation_key=f"{resource}_stop_0")
    assert victims(lab, guarded(new, time.time())) == []
    after_a_killed_run = guarded(new, time.time() - GUARD_S - 1)
    for root in (new, after_a_killed_run):
        assert victims(lab, root) == ([] if resource.startswith("fence") else [host])
    next(new.iter("op_defaults")).clear()
    assert victims(lab, new) == [host], "Pacemaker's own default"


def test_a_dead_host_is_fenced_during_a_change(lab: RunningLab) -> None:
    new = guarded(merged(live(lab), changed(desired(lab), "fence-")), time.time())
    assert victims(lab, new, "--node-fail", "c3") == ["c3"]


def test_changed_fence_devices_have_restarted_when_the_step_ends(lab: RunningLab) -> None:
    def digests() -> set[str | None]:
        starts = live(lab).iterfind(".//lrm_resource[@class='stonith']/*[@operation='start'][@rc-code='0']")
        return {each.get("op-digest") for each in starts}

    before, history = digests(), fence_history(lab)
    try:
        replace(lab, changed(desired(lab), "fence-"))
        assert len(digests() - before) == len(before) > 0
        assert not is_guarded(live(lab))
        lab.on("c1", "crm_verify", "--live-check")
    finally:
        replace(lab, desired(lab))
    assert fence_history(lab) == history


def test_the_vip_leaves_before_haproxy_restarts(lab: RunningLab) -> None:
    step = restart.move_vip(lab.cloud, lab.cloud.host(holder(lab, "vip")))
    run(lab, step.host, step.run, step.done)
    assert holder(lab, "vip") not in ("", step.host)
    assert live(lab).find(".//*[@id='vip-move']") is None


def test_corosync_restarts_on_an_empty_node(lab: RunningLab) -> None:
    host, history = holder(lab, "vip"), fence_history(lab)
    disruption = restart.disruption(lab.cloud, lab.cloud.host(host), "corosync.service")
    (drain,), (undrain,) = disruption.before, disruption.after
    try:
        run(lab, host, drain.run, drain.done)
        assert holder(lab, "vip") not in ("", host)
        hosts.run(lab.fleet[host], ("systemctl", "restart", "corosync.service"), timeout=180)
    finally:
        run(lab, host, undrain.run, undrain.done)
    assert "standby" not in lab.on(host, "crm_mon", "--one-shot")
    assert fence_history(lab) == history
