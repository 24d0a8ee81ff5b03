"""A running cloud with one cell gets its second. It builds its own lab, and so is a suite of its own."""

from contextlib import closing
from ipaddress import IPv4Address

import pytest
from cells_support import active_on, guest, has_row
from everyday_support import connect
from ruamel.yaml import YAML
from running_lab import RunningLab

from fournines.clients.demo.ask import ask

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3000)]

UNTOUCHED = (("c1", "mariadb"), ("c1", "rabbitmq-server"), ("g1", "nova-compute"), ("g2", "nova-compute"))


@pytest.fixture
def one_cell(file, lab_state, tmp_path, request):
    yaml, keep = YAML(), request.config.getoption("--keep")
    spec = yaml.load(file)
    del spec["cells"]
    spec["hosts"] = {name: host for name, host in spec["hosts"].items() if "cell" not in host}
    yaml.dump(spec, tmp_path / "one.yaml")
    lab = RunningLab(tmp_path / "one.yaml")
    if not keep:
        RunningLab(file).purge()
    try:
        lab.nines("up", timeout=1800)
        yield lab
    finally:
        if not keep:
            RunningLab(file).nines("down", "--yes")


def test_a_cell_is_added_and_then_keeps_its_id_and_its_hosts(one_cell, file, tmp_path):
    address = IPv4Address(one_cell.json("demo")["address"])

    def running():
        return ask(address, timeout=30).boot_id, [one_cell.main_pid(*each) for each in UNTOUCHED]

    before, lab = running(), RunningLab(file)
    lab.nines("up", "--no-guest", timeout=1800)
    assert running() == before
    with closing(connect(lab.state.clouds_yaml, lab.cloud.name)) as sdk, guest(sdk, "g4") as server:
        active_on(sdk, server, {"g4"})
        assert has_row(lab, "k3", server)
    changes = ("{id: 2}", "{id: 3}"), ("[compute]\n    cell: cell2\n", "[compute]\n")
    refusal = lab.nines("plan", file=lab.edited_file(tmp_path, *changes), exits=(1,)).stderr
    assert "the cell cell2 is missing" in refusal
    assert "g3 is in the cell cell2" in refusal
