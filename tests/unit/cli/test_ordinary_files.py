"""Cloud files as operators write them (tests/inputs), and the examples."""

import json
import re
from pathlib import Path

import pytest

from fournines.bundled import EXAMPLES
from fournines.cli.clouds import load
from fournines.deploy import stages
from fournines.design.predict.prediction import predict
from fournines.state import Vault

INPUTS = Path(__file__).parents[2] / "inputs"
BASE = INPUTS / "base.yaml"
SITES = ("community", "hardware-lab", "research", "hosting")


def each_file(folder):
    return pytest.mark.parametrize("file", sorted((INPUTS / folder).glob("*.yaml")), ids=lambda file: file.stem)


def findings(nines, file, *words):
    result = nines("check", str(file), "--json", *words)
    assert result.code in (0, 1), result.out
    return json.loads(result.out)


def errors(nines, file, *words):
    return {each["code"] for each in findings(nines, file, *words) if each["severity"] == "error"}


@each_file("same")
def test_another_spelling_is_the_same_cloud(file):
    assert load(str(file)) == load(str(BASE))


@each_file("accepted")
def test_accepted_files_pass_check_and_render(nines, file, tmp_path):
    assert errors(nines, file) <= errors(nines, BASE)
    (tmp_path / "password").write_text("secret\n")
    copy = tmp_path / file.name
    copy.write_text(file.read_text().replace("/etc/fournines/bmc-password", str(tmp_path / "password")))
    cloud = load(str(copy))
    rendered = stages.stages(cloud, Vault(tmp_path / "vault"))
    assert {stage.name for stage in rendered} >= set(cloud.services)


@each_file("model")
def test_the_prediction_is_no_better(file):
    base, other = ({each.name: each.downtime_s for each in predict(load(str(path)), years=1)} for path in (BASE, file))
    # The extra network host is a real gain for what passes through routers, but not for the guests themselves.
    assert other["create-guest"] >= base["create-guest"] * 0.99


REFUSED = {
    "sla-4": (0, ("SLO-LOW", "sla-4.yaml:3:1", "sla: 99.99")),
    "unknown-service": (2, ("FILE-UNKNOWN-NAME", "unknown-service.yaml:31:3", "OpenStack project Manila")),
}


@each_file("refused")
@pytest.mark.parametrize("verb", [("check",), ("predict", "--years", "1")], ids=lambda verb: verb[0])
def test_the_cause_is_named(nines, file, verb):
    code, values = REFUSED[file.stem]
    result = nines(*verb, str(file))
    text = " ".join((result.out + result.err).split())
    assert result.code == 2 if code == 2 else result.code in (0, 1)
    assert [value for value in values if value not in text] == []
    assert "did you mean" not in text


@pytest.mark.parametrize(
    ("name", "hint"), [("nvoa", "nova?"), ("Galera", "galera?"), ("mariadb", "is galera"), ("kafka", "nines schema")]
)
def test_only_a_typo_gets_a_suggestion(nines, name, hint):
    result = nines("check", str(BASE), "--set", f"services.{name}={{}}")
    assert (result.code, result.codes) == (2, ["FILE-UNKNOWN-NAME"])
    assert hint in result.err
    assert ("did you mean" in result.err) == hint.endswith("?")


def test_a_service_option_may_be_a_scalar(tmp_path):
    file = tmp_path / "cloud.yaml"
    file.write_text(BASE.read_text() + "services: {glance: {import_methods: web-download}}\n")
    assert load(str(file)).services["glance"].options["import_methods"] == ("web-download",)


@pytest.mark.parametrize("name", SITES)
def test_a_site_is_short_and_has_no_error(nines, name):
    assert len((EXAMPLES / f"{name}.yaml").read_text().splitlines()) <= 120
    assert errors(nines, name) == set()


@pytest.mark.parametrize("file", sorted(EXAMPLES.glob("*.yaml")), ids=lambda file: file.stem)
def test_the_subnets_of_an_example_are_placeholders(file):
    assert "192.0.2." not in file.read_text()
    assert re.search(r"^# The subnets.* are placeholders", file.read_text(), re.MULTILINE)


@pytest.mark.parametrize(
    ("change", "code"),
    [
        ("services.ceph-osd.strategy=external", "STRATEGY-UNSUPPORTED"),
        ("services.galera.strategy=active-backup", "STRATEGY-INCOMPLETE"),
        ("services.galera.strategy=external", "STRATEGY-INCOMPLETE"),
    ],
)
def test_what_cannot_be_built_is_an_error_even_if_accepted(nines, change, code):
    words = ("--set", change, "--set", f"accept.{code}=try it")
    (found,) = [each for each in findings(nines, BASE, *words) if each["code"] == code]
    assert (found["severity"], found["accepted"], found["subject"]) == ("error", None, change.split(".")[1])
    assert re.fullmatch(rf"{BASE}:\d+:\d+", found["place"])
    assert nines("predict", str(BASE), "--years", "1", *words).code == 0
