"""The program that checks and replaces Pacemaker's configuration (`onhost/cib.py`)."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.programs import on_host
from fournines.services.pacemaker.onhost import cib, cib_transition
from fournines.services.pacemaker.onhost.cib_transition import is_guarded, parse

DRBD_FENCE = '<rsc_location id="drbd-fence-by-handler-galera" rsc="vip"/>'
CURRENT = f"""<configuration><crm_config/><nodes/><resources><primitive id="vip"/><primitive id="fence-c4"/></resources>
<constraints><rsc_location id="vip-fit" rsc="vip"/><rsc_location id="fence-c4-elsewhere" rsc="fence-c4"/>
{DRBD_FENCE}</constraints>
</configuration>"""
WANTED = """<configuration><crm_config/><nodes/><resources><primitive id="vip"/></resources>
<constraints><rsc_location id="vip-fit" rsc="vip"/></constraints></configuration>"""
CIBADMIN = """#!/bin/sh
if [ "$1" = --query ]; then cat "$(dirname "$0")/there"; else echo "$*" >>"$(dirname "$0")/done"; fi
"""


def test_a_change_keeps_what_others_maintain() -> None:
    others = '<op_defaults><meta_attributes id="site"/></op_defaults></configuration>'
    new = cib.merged(parse(f"<cib>{CURRENT.replace('</configuration>', others)}</cib>"), parse(WANTED))
    assert [each.get("id") for each in new.iterfind(".//*[@id]")] == [
        "vip",
        "vip-fit",
        "drbd-fence-by-handler-galera",
        "site",
    ]
    assert cib.differences(new[0], parse(WANTED)) == []


class Cluster:
    """Records the writes. `fences` tells from a CIB whether the scheduler would fence c3."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.versions = [parse(f"<cib>{CURRENT}</cib>")]
        self.fences = lambda _: False
        for module in (cib, cib_transition):
            monkeypatch.setattr(module, "query", lambda: self.versions[-1])
        monkeypatch.setattr(cib_transition, "push", lambda _, new: self.versions.append(new))
        monkeypatch.setattr(cib_transition, "transition", lambda it: graph([], self.fences(it)))
        monkeypatch.setattr(cib_transition, "SETTLE_S", -1)

    def writes(self) -> list[tuple[bool, list[str]]]:
        return [(is_guarded(each), cib.differences(each[0], parse(WANTED))) for each in self.versions[1:]]


def graph(actions, fence: bool):
    found = [f'<rsc_op operation="{what}" on_node="c1"><primitive id="{name}"/></rsc_op>' for what, name in actions]
    found += ['<crm_event operation="stonith" on_node="c3"/>'] * fence
    return parse(f"<graph>{''.join(f'<synapse><action_set>{it}</action_set></synapse>' for it in found)}</graph>")


@pytest.mark.parametrize("dead_host", [False, True])
def test_a_change_and_its_guard_are_one_write(monkeypatch: pytest.MonkeyPatch, dead_host: bool) -> None:
    cluster = Cluster(monkeypatch)
    cluster.fences = lambda _: dead_host
    for _ in range(2):
        cib.replace(parse(WANTED))
        assert cluster.writes() == [(True, []), (False, [])]


def test_the_guard_stays_after_a_failed_stop_and_the_next_run_resumes(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch)
    cluster.fences = lambda it: not is_guarded(it)
    with pytest.raises(SystemExit, match="a failed stop on c3"):
        cib.replace(parse(WANTED))
    assert cluster.writes() == [(True, [])]
    cluster.fences = lambda _: False
    cib.replace(parse(WANTED))
    assert cluster.writes()[-1] == (False, [])


def test_a_configuration_that_would_fence_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch)
    cluster.fences = lambda it: not cib.differences(it[0], parse(WANTED))
    with pytest.raises(SystemExit, match="would fence c3"):
        cib.replace(parse(WANTED))
    assert cluster.writes() == []


NAMES = st.sampled_from(["vip", "fence-c2"])
ACTIONS = st.tuples(st.sampled_from(["stop", "demote", "start", "monitor"]), NAMES)


@given(st.lists(ACTIONS), ACTIONS, st.sets(NAMES), st.booleans())
def test_stops_are_awaited_and_hopeless_starts_are_not(scheduled, running, failing, fence) -> None:
    history = f'<lrm_resource id="{running[1]}"><lrm_rsc_op operation="{running[0]}" op-status="-1"/></lrm_resource>'
    nodes = (
        f'<node_state uname="c1" crmd="17">{history}</node_state><node_state uname="c3" crmd="0">{history}</node_state>'
    )
    left = cib_transition.outstanding(parse(f"<cib><status>{nodes}</status></cib>"), graph(scheduled, fence), failing)
    assert not any("c3" in each for each in left)
    for what, name in (*scheduled, running):
        hopeless = what in ("start", "monitor") and (fence or name in failing)
        assert (f"{what} of {name} on c1" in left) != hopeless


@pytest.mark.parametrize(("interval", "awaited"), [(60000, []), (0, ["monitor of fence-c1 on c2"])])
def test_a_pending_probe_is_awaited_but_not_the_stale_record_of_a_recurring_monitor(interval, awaited) -> None:
    history = f'<lrm_rsc_op operation="monitor" call-id="-1" op-status="-1" interval="{interval}"/>'
    node = f'<node_state uname="c2" crmd="17"><lrm_resource id="fence-c1">{history}</lrm_resource></node_state>'
    assert cib_transition.outstanding(parse(f"<cib><status>{node}</status></cib>"), graph([], False), set()) == awaited


FENCED = """<configuration><crm_config/><resources><primitive id="vip" class="ocf"/>
<primitive id="fence-c1" class="stonith"/><primitive id="fence-g1" class="stonith"/></resources><constraints/>
</configuration>"""


@pytest.mark.parametrize(
    ("running", "good"),
    [
        (("vip", "fence-c1", "fence-g1"), True),
        (("vip", "fence-c1"), True),
        (("vip",), False),
        (("fence-c1", "fence-g1"), False),
    ],
    ids=["all running", "one dead BMC", "no working BMC", "no VIP"],
)
def test_one_dead_bmc_does_not_block_changes(tmp_path: Path, running: tuple[str, ...], good: bool) -> None:
    (tmp_path / "there").write_text(FENCED)
    resources = "".join(f'<resource id="{name}" role="Started" failed="false"/>' for name in running)
    doubles = {"cibadmin": CIBADMIN, "crm_mon": f"#!/bin/sh\necho '<result>{resources}</result>'\n"}
    for name, text in doubles.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    program = [sys.executable, "-c", on_host("cib.py"), "check"]
    done = subprocess.run(program, input=FENCED, text=True, check=False, env={"PATH": f"{tmp_path}:/usr/bin:/bin"})
    assert (done.returncode == 0) is good


REFUSED = """<configuration><crm_config/><resources><primitive id="fence-c1" class="stonith" type="fence_bmc">
<instance_attributes><nvpair name="ip" value="192.0.2.1"/><nvpair name="pcmk_host_list" value="c1"/>
</instance_attributes></primitive></resources></configuration>"""
MON = """#!/bin/sh
echo '<status><resource id="fence-c1" role="Stopped" failed="false"/>{failure}</status>'
"""


@pytest.mark.parametrize(
    ("failure", "output"),
    [
        ('<failure op_key="fence-c1_start_0"/>', "fence-c1: SSL ip=192.0.2.1 action=monitor; not started: fence-c1\n"),
        ("", "not started: fence-c1\n"),
    ],
    ids=["start failed", "still starting"],
)
def test_failed_fence_device_reports_the_agents_error(tmp_path: Path, failure: str, output: str) -> None:
    """Usually the BMC's certificate fails verification. The agent is slow, so it is run only after a failure."""
    (tmp_path / "there").write_text(REFUSED)
    for name, text in (
        ("cibadmin", CIBADMIN),
        ("crm_mon", MON.format(failure=failure)),
        ("fence_bmc", "#!/bin/sh\necho 'Failed (Caused by SSL' $(cat) >&2; exit 1\n"),
    ):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    program = [sys.executable, "-c", on_host("cib.py"), "check"]
    path = {"PATH": f"{tmp_path}:/usr/bin:/bin"}
    done = subprocess.run(program, input=REFUSED, text=True, capture_output=True, check=False, env=path)
    assert (done.returncode, done.stdout) == (1, output)
