from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from fournines.errors import NinesError
from fournines.hosts.lab import image


def test_the_digest_depends_only_on_the_set_of_packages() -> None:
    assert image.recipe(["haproxy", "galera-4"]).digest == image.recipe(["galera-4", "haproxy", "haproxy"]).digest
    assert image.recipe(["systemd"]) == image.recipe([])
    assert image.recipe(["haproxy"]).digest != image.recipe([]).digest


@pytest.mark.parametrize("name", ["a,b", "--hook=x", "", "A", "x; reboot", "a b"])
def test_an_invalid_package_name_never_reaches_a_command(name: str) -> None:
    with pytest.raises(NinesError) as caught:
        image.recipe([name])
    assert caught.value.code == "IMAGE-BAD-NAME"


def test_the_command_names_a_suite_and_no_mirror() -> None:
    words = image.command(image.recipe(["haproxy"]), Path("/x/root"), Path("/x/with blank"))
    assert words[-2:] == ["trixie", "/x/root"]
    assert not [word for word in words if "://" in word]
    assert any("'/x/with blank'" in word for word in words)
    assert "haproxy" in next(word for word in words if word.startswith("--include=")).split("=")[1].split(",")


OLD = replace(image.recipe(["haproxy", "galera-4"]), excluded=("/old/*",), hooks=("old first", "old second"))
"""The recipe of an image that an earlier release built."""


@pytest.fixture
def old_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    root = image.path_of(OLD)
    root.mkdir(parents=True)
    (root.parent / "recipe.json").write_text(OLD.text() + "\n")
    return root


@pytest.mark.parametrize("packages", [["haproxy", "galera-4"], ["haproxy"], [], ["etcd-server"]])
def test_an_image_is_reusable_despite_other_packages_and_hooks(old_root: Path, packages: list[str]) -> None:
    wanted = image.recipe(packages)
    assert wanted.digest != OLD.digest
    assert image.reusable(old_root, wanted) == OLD


def test_the_reused_recipe_leads_to_the_same_image(old_root: Path) -> None:
    found = image.reusable(old_root, image.recipe(["haproxy"]))
    assert found
    assert image.path_of(found) == old_root


def test_an_image_of_another_suite_is_not_reusable(old_root: Path) -> None:
    assert image.reusable(old_root, replace(image.recipe(["haproxy"]), suite="forky")) is None


@pytest.mark.parametrize("text", [None, "", '{"suite": "trixie"', '{"suite": "trixie", "packages": []}'])
def test_an_image_with_a_missing_or_damaged_recipe_is_not_reusable(old_root: Path, text: str | None) -> None:
    file = old_root.parent / "recipe.json"
    file.unlink()
    if text is not None:
        file.write_text(text)
    assert image.reusable(old_root, image.recipe([])) is None
