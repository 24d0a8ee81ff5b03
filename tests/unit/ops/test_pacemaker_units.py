"""The bans that keep Pacemaker from starting a daemon while its packages change."""

from xml.etree.ElementTree import tostring

import pytest

from fournines.ops.upgrade.onhost.pacemaker_units import not_moved, parse, unavailable, with_bans

CIB = """<cib><configuration>
<resources><primitive id="volume" /><clone id="api-clone"><primitive id="api" /></clone></resources>
<constraints><rsc_location id="cli-ban-volume-on-c1" rsc="volume" node="c1" score="-INFINITY" /></constraints>
</configuration></cib>"""


def status(*copies, other='online="true"'):
    resources = "".join(
        f'<resource id="api" role="{it}" failed="false"><node name="{on}"/></resource>' for on, it in copies
    )
    return parse(f'<r><nodes><node name="c1" online="true"/><node name="c2" {other}/></nodes>{resources}</r>')


def test_bans_are_idempotent_and_leave_the_operators_own():
    names = ["api", "volume"]
    banned = with_bans(with_bans(parse(CIB), "c1", names[:1], True), "c1", names, True)
    assert [each.get("rsc") for each in banned.iter("rsc_location")] == ["volume", "api-clone", "volume"]
    assert tostring(with_bans(banned, "c2", names, False)) == tostring(banned)
    assert tostring(with_bans(banned, "c1", names, False), "unicode") == CIB


@pytest.mark.parametrize(
    ("copies", "left"),
    [
        ([("c2", "Started")], ""),
        ([("c1", "Stopping"), ("c2", "Started")], "Pacemaker to stop api"),
        ([("c2", "Starting")], "Pacemaker to run api on another host"),
        ([], "Pacemaker to run api on another host"),
    ],
)
def test_a_ban_is_complete_once_only_another_host_runs_the_resource(copies, left):
    assert not_moved(status(*copies), "c1", ["api"]) == left


@pytest.mark.parametrize(
    "state", ['online="false"', 'online="true" standby="true"', 'online="true" maintenance="true"']
)
def test_a_node_that_cannot_take_over(state):
    assert (unavailable(status()), unavailable(status(other=state))) == ([], ["c2"])
