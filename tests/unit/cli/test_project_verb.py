"""Bad input to `nines project add` and `nines image add` is refused before the cloud is contacted."""

from __future__ import annotations

import pytest
from typer.testing import CliRunner

from fournines.cli.app import application


@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        (["project", "add", "../etc"], "NAME"),
        (["project", "add", "a b"], "NAME"),
        (["project", "add", "acme", "--cidr", "10.0.0.1/24"], "--cidr"),
        (["project", "add", "acme", "--cidr", "10.0.0.0/30"], "--cidr"),
        (["project", "remove", "acme"], "add"),
        (["image", "add", "/nonexistent.qcow2"], "/nonexistent.qcow2"),
        (["image", "add", __file__, "--name", "a\nb"], "--name"),
    ],
)
def test_bad_arguments_exit_2(arguments, named, tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    result = CliRunner().invoke(application(arguments[0]), arguments)
    assert result.exit_code == 2
    assert named in result.output
    assert list(tmp_path.iterdir()) == []


def test_a_range_that_overlaps_the_external_network_is_refused(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    result = CliRunner().invoke(application("project"), ["project", "add", "acme", "--cidr", "10.71.0.0/16"])
    assert result.exception.code == "PROJECT-CIDR-OVERLAP"
