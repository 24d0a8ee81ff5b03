"""The generated pages in docs/reference are up to date and complete."""

import importlib.util
import re
from pathlib import Path

import pytest
import typer

from fournines import codes, errors
from fournines.cli.app import application
from fournines.design import checks
from fournines.drills import faults
from fournines.model import json_schema_of
from fournines.services import Options, catalogue

REPOSITORY = Path(__file__).parents[3]

_spec = importlib.util.spec_from_file_location("reference", REPOSITORY / "scripts/reference.py")
reference = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(reference)


def section(page, heading):
    """The text under a heading, up to the next one."""
    return reference.render(page).split(f"# {heading}\n")[1].split("\n#")[0]


def first_cells(text):
    return {cell.strip("`") for cell in re.findall(r"^\| (.+?) \|", text, re.MULTILINE)}


@pytest.mark.parametrize("name", reference.PAGES)
def test_page_is_up_to_date(name):
    assert (reference.FOLDER / name).read_text() == reference.render(name), "run scripts/pages"


def test_check_lists_stale_and_missing_pages_and_writes_nothing(tmp_path, capsys):
    assert reference.main([str(tmp_path)]) == 0
    assert reference.main(["--check", str(tmp_path)]) == 0
    (tmp_path / "cli.md").write_text("edited")
    (tmp_path / "codes.md").unlink()
    capsys.readouterr()
    assert reference.main(["--check", str(tmp_path)]) == 1
    assert [Path(line.split()[0]).name for line in capsys.readouterr().out.splitlines()] == ["cli.md", "codes.md"]
    assert (tmp_path / "cli.md").read_text() == "edited"
    assert not (tmp_path / "codes.md").exists()


def test_every_key_of_the_schema_is_listed():
    schema = json_schema_of(catalogue())
    listed = first_cells("".join(map(reference.render, reference.PAGES)))
    for model in (schema, *schema["$defs"].values()):
        assert set(model["properties"]) - listed <= {"strategy"}, model["title"]
    assert set(schema["properties"]["timers"]["properties"]) <= first_cells(reference.render("timers.md"))
    for name, service in schema["properties"]["services"]["properties"].items():
        text = section(reference.service_page(catalogue()[name]), f"`services.{name}`")
        assert set(service["properties"]) - first_cells(text) - {"config", "policy", "unchecked"} == {"strategy"}, name
        assert all(f"`{strategy}`" in text for strategy in service["properties"]["strategy"]["enum"]), name


class Incomplete(Options):
    described: int = 1
    """A description."""
    bare: int = 2


def test_a_key_without_a_description_is_an_error():
    with pytest.raises(reference.UndescribedError, match=r"services\.example\.bare"):
        reference.key_table("services.example", Incomplete.model_json_schema(), reference._docstrings(Incomplete))


class Directory(Options):
    url: str
    """The server."""


class Nested(Options):
    named: dict[str, Directory | None]
    """By name."""
    listed: tuple[Directory, ...]
    """In order."""


def test_nested_options_have_sections():
    text = "\n".join(reference.option_tables("services.example", Nested))
    assert re.findall(r"### `(.+)`", text) == ["services.example.named.NAME", "services.example.listed[]"]
    assert text.count("| `url` | string | required | The server. |") == 2


def test_every_verb_and_flag_is_listed():
    for name, command in typer.main.get_command(application()).commands.items():
        text = section("verbs-recover.md" if command.rich_help_panel == "Recover" else "verbs.md", name)
        common = re.findall(r"`([^`]+)`", text.partition("Also:")[2])
        listed = {word for cell in (*first_cells(text), *common) for word in re.split(r"[, ]", cell)}
        assert {flag for each in command.params for flag in each.opts if flag.startswith("-")} <= listed, name


def test_exit_codes_are_complete_and_agree_with_the_json_page():
    listed = set(reference.EXIT_CODES)
    assert {each.exit_code for each in errors.NinesError.__subclasses__()} <= listed
    assert {int(cell) for cell in first_cells((reference.FOLDER / "json.md").read_text()) if cell.isdigit()} == listed


def test_every_fault_has_a_class():
    assert [name for name in faults.catalogue() if f"`{name}`" not in reference.render("budgets.md")] == []


def test_every_code_is_listed():
    pages = reference.render("codes.md") + reference.render("codes-m-z.md")
    assert first_cells(pages) - {"Code"} == {*codes.catalogue()}
    assert first_cells(reference.render("findings.md")) - {"Code"} == {*checks.codes()}
