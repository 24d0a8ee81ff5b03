"""Hosts that are written with their domain."""

import pytest
from edited_cloud import GOOD, edited, refused


@pytest.fixture
def named(tmp_path):
    def write(name):
        file = tmp_path / "cloud.yaml"
        file.write_text(GOOD.read_text().replace("  cmp[1-2]:", f"  {name}:"))
        return file

    return write


@pytest.fixture
def file(named):
    return named("cmp[1-2].dc1.example.net")


def test_a_full_name_is_a_short_name_and_a_domain(file):
    assert edited(file=file) == edited("hosts.cmp[1-2].domain=dc1.example.net")
    cloud = edited("site.domain=example.org", file=file)
    assert [cloud.host(name).domain for name in ("cmp1", "cmp2", "cmp3")] == [*["dc1.example.net"] * 2, "example.org"]


def test_a_range_in_the_domain_expands_with_the_name(named):
    assert edited(file=named("cmp[1-2].dc[1-2].example.net")).host("cmp2").domain == "dc2.example.net"


@pytest.mark.parametrize(
    ("path", "cores"),
    [("cmp1", [8, 32]), ("cmp[1-2]", [8, 8]), ("cmp[1-2].dc1.example.net", [8, 8]), ("cmp2.dc1.example.net", [32, 8])],
)
def test_set_takes_the_short_and_the_full_name(file, path, cores):
    cloud = edited(f"hosts.{path}.cores=8", file=file)
    assert [host.cores for host in cloud.having("compute")][:2] == cores


def test_set_changes_a_domain_and_removes_a_host(file):
    cloud = edited("hosts.cmp1.domain=example.org", "hosts.cmp2=", file=file)
    assert [(host.name, host.domain) for host in cloud.having("compute")][:2] == [
        ("cmp1", "example.org"),
        ("cmp3", None),
    ]


@pytest.mark.parametrize(
    ("name", "code"),
    [
        ("cmp[2-3].dc1.example.net", "FILE-DUPLICATE-KEY"),
        ("cmp[1-2].dc_1.example.net", "FILE-BAD-VALUE"),
        ("cmp[1-2].dc1..net", "FILE-BAD-VALUE"),
        ("cmp[1-2].", "FILE-BAD-VALUE"),
        ("10.20.0.[41-42]", "FILE-BAD-VALUE"),
        ("cmp[1-2].example.net:\n    domain", "FILE-MISPLACED-KEY"),
    ],
)
def test_bad_names_are_refused_with_their_place(named, name, code):
    file = named(name)
    file.write_text(file.read_text().replace("    domain:\n", "    domain: example.org\n"))
    error = refused(file=file)
    assert {each.code for each in error.failures} == {code}
    assert file.read_text().splitlines()[int(error.message.split(":")[1]) - 1].strip().startswith(("cmp", "10.", "dom"))
