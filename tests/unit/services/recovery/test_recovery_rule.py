from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.services.recovery.onhost.recovery_rule import POST_S, Operation, Queue, Survey, Work, advance
from fournines.services.recovery.onhost.recovery_survey import dead_nodes

CONTROLLERS = ("c1", "c2", "c3")
HOSTS = (*CONTROLLERS, "g1")
SHARED, OWN = Queue("cinder", "shared"), Queue("cinder", "own", host="c1")
VOLUME = Operation(("cinder",), "volume", "v", "creating", "1", "", related=("source",), hosts=("g1",))
VOLUME = replace(VOLUME, queues=(SHARED, OWN))


def survey(at, work=None, silent=(), dead=(), idle=(SHARED, OWN)):
    answers = {host: (work or {}).get(host, {}) for host in HOSTS if host not in silent}
    return Survey(at, CONTROLLERS, answers, dead, idle)


def orphaned(surveys, operations=None):
    watches, found = {}, []
    for each, operation in zip(surveys, operations or [VOLUME] * len(surveys), strict=True):
        watches = advance(watches, [operation], each)
        found.append(watches[operation].orphaned)
    return found


@st.composite
def living(draw):
    """A request moves among queues and daemons, while hosts fall silent or die. Two surveys miss it in transit."""
    missed, surveys, at = draw(st.sets(st.integers(0, 12), max_size=2)), [], 0
    for number in range(12):
        at += draw(st.sampled_from([1, 10, 86400]))
        place = draw(st.sampled_from([*HOSTS, SHARED, OWN]))
        silent = draw(st.sets(st.sampled_from(HOSTS), max_size=1))
        # Pacemaker may also call a responding host offline.
        dead = draw(st.sets(st.sampled_from(CONTROLLERS))) - (silent & {getattr(place, "host", place)})
        work = draw(st.sampled_from([Work(["v"]), Work(["source"]), Work(untracked=["cinder-volume"])]))
        seen = survey(at, {place: {"cinder": work}}, silent, dead, {SHARED, OWN} - {place})
        surveys.append(survey(at) if number in missed else seen)
    return surveys


@settings(derandomize=True, max_examples=150, deadline=None)
@given(living())
def test_living_work_is_never_orphaned(surveys):
    assert not any(orphaned(surveys))


@pytest.mark.parametrize(
    ("evidence", "ends"),
    [
        ({}, True),
        ({"silent": ["c1"], "dead": ["c1"], "idle": [SHARED]}, True),
        ({"work": {"c2": {"cinder": Work(["other"], [1, POST_S]), "heat": Work(["v"])}}}, True),
        ({"silent": ["c1"]}, False),
        ({"silent": ["g1"]}, False),
        ({"dead": ["c1"], "idle": [SHARED]}, False),
        ({"work": {"c2": {"cinder": Work(post_ages=[31])}}}, False),
    ],
)
def test_the_third_conclusive_survey_decides(evidence, ends):
    assert orphaned([survey(at, **evidence) for at in (0, 10, 20, 30)]) == [False, False, False, ends]


def test_rapid_surveys_do_not_shorten_the_wait():
    assert not any(orphaned([survey(at) for at in range(20)]))


def test_a_changed_row_is_observed_anew():
    rows = [VOLUME] * 4 + [replace(VOLUME, version="2")] * 4
    assert orphaned([survey(10 * at) for at in range(8)], rows) == [False, False, False, True] * 2


@pytest.mark.parametrize(
    ("quorum", "fencing", "dead"),
    [("true", "true", {"down", "vanished"}), ("true", "false", {"down"}), ("false", "true", set())],
)
def test_dead_nodes(quorum, fencing, dead):
    status = f"""<r><summary><current_dc with_quorum="{quorum}"/><cluster_options stonith-enabled="{fencing}"/>
        </summary><nodes><node name="up" online="true" unclean="false" pending="false" expected_up="true"/>
        <node name="unclean" online="false" unclean="true" pending="false" expected_up="true"/>
        <node name="vanished" online="false" unclean="false" pending="false" expected_up="true"/>
        <node name="down" online="false" unclean="false" pending="false" expected_up="false"/></nodes></r>"""
    assert dead_nodes(status) == dead
