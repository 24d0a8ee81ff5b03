"""clouds/large.yaml, which the tests over all examples skip."""

from fournines.cli.clouds import load_located
from fournines.cli.findings import locate


def test_it_has_1000_hosts_and_only_notes():
    cloud, places = load_located("large")
    assert (len(cloud.hosts), len(cloud.cells)) == (1000, 4)
    found = [each.finding for each in locate(cloud, places)]
    assert [each.code for each in found if each.severity != "note"] == []
    (missed,) = (each for each in found if each.code == "SLO-MISSED")
    assert "own share meets it" in missed.why
