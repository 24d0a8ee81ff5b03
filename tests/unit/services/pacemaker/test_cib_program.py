"""The program that checks and replaces Pacemaker's configuration (`onhost/cib.py`)."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fournines.programs import on_host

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


@pytest.mark.parametrize(
    ("wanted", "done"),
    [
        (
            WANTED,
            [
                '--delete --xml-text <rsc_location id="fence-c4-elsewhere"/>',
                "--replace --scope resources --xml-pipe",
                "--replace --scope constraints --xml-pipe",
            ],
        ),
        (CURRENT.replace(DRBD_FENCE, ""), []),
    ],
    ids=["removed controller", "no difference besides DRBD's constraint"],
)
def test_constraints_of_removed_resources_are_deleted_first(tmp_path: Path, wanted: str, done: list[str]) -> None:
    (tmp_path / "there").write_text(CURRENT)
    (tmp_path / "done").touch()
    (tmp_path / "cibadmin").write_text(CIBADMIN)
    (tmp_path / "cibadmin").chmod(0o755)
    program = [sys.executable, "-c", on_host("cib.py"), "replace"]
    subprocess.run(program, input=wanted, text=True, check=True, env={"PATH": f"{tmp_path}:/usr/bin:/bin"})
    assert (tmp_path / "done").read_text().splitlines() == done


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
