"""When a Pacemaker node may be drained, and when it is back."""

from xml.etree.ElementTree import Element

import pytest

from fournines.services.pacemaker.onhost import pacemaker_drain
from fournines.services.pacemaker.onhost.cib_transition import parse

START = '<rsc_op operation="start" on_node="c1"><primitive id="keystone"/></rsc_op>'


@pytest.fixture
def nodes(monkeypatch):
    online = {name: Element("node", standby="false") for name in ("c1", "c2")}
    monkeypatch.setattr(pacemaker_drain, "online", lambda: online)
    return online


def test_the_last_usable_node_is_not_drainable(nodes):
    nodes["c2"].set("standby", "true")
    pacemaker_drain.require_peer("c2")
    with pytest.raises(SystemExit, match="no other node can take over from c1"):
        pacemaker_drain.require_peer("c1")


@pytest.mark.parametrize(("actions", "back"), [(START, False), ("", True)])
def test_a_node_is_back_once_its_clones_have_started(nodes, monkeypatch, actions, back):
    graph = parse(f"<transition_graph><synapse><action_set>{actions}</action_set></synapse></transition_graph>")
    monkeypatch.setattr(pacemaker_drain, "query", lambda: parse("<cib><configuration/><status/></cib>"))
    monkeypatch.setattr(pacemaker_drain, "transition", lambda _: graph)
    assert pacemaker_drain.undrained("c1") is back
