"""Timer overrides in the cloud file."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from fournines.errors import SpecError
from fournines.model import Cloud, json_schema_of, load
from fournines.model.resources import File
from fournines.model.timers import LAB, METAL, Timers
from fournines.services import catalogue
from fournines.services.pacemaker.corosync import Corosync
from fournines.state import Vault

LAB_FILE = Path(__file__).parents[3] / "clouds/lab.yaml"
Load = Callable[[str], Cloud]


@pytest.fixture
def with_timers(tmp_path: Path) -> Load:
    """The default lab with these lines under `timers`."""

    def read(lines: str) -> Cloud:
        file = tmp_path / "cloud.yaml"
        file.write_text(f"timers: {lines}\n{LAB_FILE.read_text()}")
        return load(file, catalogue())

    return read


def test_overrides_reach_rendered_files_and_computed_bounds(with_timers: Load, tmp_path: Path) -> None:
    cloud = with_timers("{corosync_token: 4, corosync_consensus: 5, fence: ~}")
    assert cloud.timers == LAB.but({"corosync_token": 4, "corosync_consensus": 5})
    assert cloud.timers.vip_failover() == pytest.approx(LAB.vip_failover() + 2.5 + 3.2)
    files = Corosync().resources(cloud, cloud.hosts[0], Vault(tmp_path))
    (text,) = (each.content for each in files if isinstance(each, File) and each.path.endswith("corosync.conf"))
    assert "token: 4000\n" in text
    assert "consensus: 5000\n" in text


@pytest.mark.parametrize("nothing", ["{}", "", "~"])
def test_no_overrides_means_the_profiles_timers(with_timers: Load, nothing: str) -> None:
    assert with_timers(nothing).timers is LAB


def test_all_invalid_timers_are_reported_with_positions(with_timers: Load) -> None:
    with pytest.raises(SpecError) as caught:
        with_timers("{corosync_tokn: 3, fence: -1, check_fall: 1.5, vrrp_advert: 256, connect: .inf, election: [1]}")
    expected = [
        ("FILE-UNKNOWN-KEY", "'timers.corosync_tokn'", "corosync_token?"),
        ("FILE-BAD-VALUE", "timers.fence:", "0.01"),
        ("FILE-BAD-VALUE", "timers.check_fall:", "integer"),
        ("FILE-BAD-VALUE", "timers.vrrp_advert:", "255"),
        ("FILE-BAD-VALUE", "timers.connect:", "a number"),
        ("FILE-BAD-VALUE", "timers.election:", "a number"),
    ]
    for failure, (code, *values) in zip(caught.value.failures, expected, strict=True):
        assert failure.code == code
        assert all(value in failure.message for value in ("cloud.yaml:1:", *values)), failure.message


def test_timers_are_a_mapping(with_timers: Load) -> None:
    with pytest.raises(SpecError, match=r"cloud\.yaml:1:9: timers: .*mapping") as caught:
        with_timers("fast")
    assert caught.value.codes == ("FILE-BAD-VALUE",)


def test_the_schema_describes_every_timer() -> None:
    known = json_schema_of(catalogue())["properties"]["timers"]
    assert {*known["properties"]} == {*Timers.model_fields}
    assert all(each["description"] for each in known["properties"].values())
    assert known["additionalProperties"] is False


@pytest.mark.parametrize("defaults", [LAB, METAL])
def test_the_defaults_are_valid_overrides(defaults: Timers) -> None:
    assert defaults.but(defaults.model_dump()) == defaults
