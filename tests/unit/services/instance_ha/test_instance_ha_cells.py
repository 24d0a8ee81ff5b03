"""Instance HA while a cell is down. Hosts a* are in a cell that is up, d* in one that is down."""

from itertools import product

import pytest

from fournines.services.instance_ha.onhost.instance_ha_cells import CellsProgram
from fournines.services.instance_ha.onhost.instance_ha_rule import Action, Compute, decide
from fournines.services.openstack.common.onhost.openstack_client import ApiError

HOSTS = ("a1", "a2", "d1", "d2", "d3")
STATES = {"well": (0, True), "booted": (0, False), "silent": (9, True)}


@pytest.fixture
def program():
    def request(method, path, body=None, version=""):
        up = {"id": "x", "status": "enabled", "forced_down": False}
        services = [{"host": name, **(up if name[0] == "a" else {"status": "UNKNOWN"})} for name in HOSTS]
        return {"services": services, "servers": [], "migrations": []}

    config = {"nova": "", "masakari": None, "ca": None, "secret": "", "fall": 3, "refused": {}}
    made = CellsProgram(config | {"hosts": dict.fromkeys(HOSTS, "127.0.0.1")})
    made.nova.request, made.nova.rows = request, lambda host, query: {"omitted by Nova"}
    return made


def test_only_the_living_cell_is_acted_on_whatever_the_dead_ones_hosts_do(program):
    for states in product(STATES, repeat=3):
        for watch, state in zip(program.hosts.values(), ("silent", "well", *states), strict=True):
            watch.missed, watch.report = STATES[state][0], {"admitted": STATES[state][1], "running": []}
        program.seen = []
        assert [(each.verb, each.host) for each in decide(program.observe(), 2)] == [("fence", "a1")]
        assert {*program.unknown} == {name for name, state in zip(HOSTS[2:], states, strict=True) if state != "well"}


def test_a_list_that_omitted_the_cell_admits_no_host(program):
    """An admission without its guests would make the host discard them."""
    program.hosts["a1"].send = lambda *_: pytest.fail("admitted")
    with pytest.raises(ApiError):
        program.carry_out(Action("admit", "a1", ""), Compute("a1", answers=True, admitted=False))
    with pytest.raises(ApiError):
        program.nova.evacuations("a1")


def test_a_cell_that_fails_during_an_admission_only_delays_it(program):
    assert program.carry_out_all([Action("admit", "d1", "")], {"d1": Compute("d1", answers=True, barred=True)})
