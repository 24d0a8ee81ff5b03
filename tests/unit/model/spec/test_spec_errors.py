"""Each mistake in a cloud file gives exactly these problems, with their positions, codes and suggestions."""

from __future__ import annotations

import re
from pathlib import Path
from typing import NamedTuple

import pytest

from fournines.errors import SpecError
from fournines.model.spec import load_spec

LAB = """\
name: lab
provider: {kind: lab}
feeds: [a, b]
switches: [s1, s2]
racks:
  r[1-3]: {feeds: [a, b], switches: [s1]}
networks:
  management: {cidr: 10.71.0.0/24, vip: 10.71.0.10}
  tunnel: {cidr: 10.71.1.0/24}
hosts:
  c[1-3]:
    roles: [control]
    rack: r[1-3]
    networks: {management: "10.71.0.[11-13]", tunnel: "10.71.1.[11-13]"}
  w1:
    roles: [compute]
    networks: {management: 10.71.0.21}
"""

METAL = """\
name: metal
provider: {kind: ssh}
networks:
  management: {cidr: 10.20.0.0/24, vip: 10.20.0.10}
hosts:
  c1:
    roles: [control]
    networks: {management: 10.20.0.11}
    bmc: {address: 10.20.9.11, system: /s/1, username: u, password_file: /etc/p}
  c2:
    roles: [control]
    networks: {management: 10.20.0.12}
"""

PASSWORD = "hunter2"
"""Written where its file belongs. No message may repeat it."""


class Expected(NamedTuple):
    position: str
    code: str
    values: tuple[str, ...]
    more: int


def at(position: str, code: str, *values: str, more: int = 0) -> Expected:
    """A problem whose text contains the values, and that stands for `more` further copies in a range."""
    return Expected(position, code, values, more)


def problems(path: Path, data: bytes | str) -> list[tuple[str, str]]:
    """The code and the line, without the file name, of each problem; empty for a valid file."""
    path.write_bytes(data if isinstance(data, bytes) else data.encode())
    try:
        load_spec(path)
    except SpecError as error:
        lines, failures = error.message.splitlines(), error.failures
        assert lines == [failure.message for failure in failures]
        assert all(line.startswith(f"{path}:") for line in lines)
        return [(failure.code, failure.message.removeprefix(f"{path}:")) for failure in failures]
    return []


def assert_problems(path: Path, data: bytes | str, expected: list[Expected]) -> None:
    found = problems(path, data)
    assert [(line.split(": ")[0], code) for code, line in found] == [(each.position, each.code) for each in expected]
    for (_, line), each in zip(found, expected, strict=True):
        text = line.partition(": ")[2]
        assert [value for value in each.values if value not in text] == [], text
        assert re.findall(r"\(and (\d+) more", text) == ([str(each.more)] if each.more else []), text
        assert PASSWORD not in text


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "cloud.yaml"


@pytest.mark.parametrize("text", [LAB, METAL, "\ufeff" + LAB, LAB.replace("\n", "\r\n")])
def test_valid_files(file: Path, text: str) -> None:
    assert problems(file, text) == []


ALL_HOSTS = "10.71.0.[11-13]"

EDITS: list[tuple[str, str, list[Expected]]] = [
    # keys
    (
        "name: lab",
        "nmae: lab",
        [at("1:1", "FILE-MISSING-KEY", "name"), at("1:1", "FILE-UNKNOWN-KEY", "'nmae'", "name?")],
    ),
    ("    rack:", "    rakc:", [at("13:5", "FILE-UNKNOWN-KEY", "'hosts.c1.rakc'", "rack?", more=2)]),
    (
        "{cidr: 10.71.1.0/24}",
        "{cird: 1}",
        [
            at("9:3", "FILE-MISSING-KEY", "networks.tunnel.cidr"),
            at("9:12", "FILE-UNKNOWN-KEY", "'networks.tunnel.cird'", "cidr?"),
        ],
    ),
    ("{kind: lab}", "{kind: ssh, usr: x}", [at("2:23", "FILE-UNKNOWN-KEY", "'provider.usr'", "user?")]),
    ("feeds: [a, b]\n", "feeds: [a, b]\nfeeds: [c]\n", [at("4:1", "FILE-DUPLICATE-KEY", "'feeds'", "line 3")]),
    ("w1:", "? [w1]\n  :", [at("15:5", "FILE-UNSUPPORTED-YAML", "key")]),
    ("  w1:", "  <<: a\n  w1:", [at("15:3", "FILE-SYNTAX", "merge")]),
    # values
    ("name: lab", "name: Lab", [at("1:7", "FILE-BAD-VALUE", "name", "'Lab'", "lower-case")]),
    ("name: lab", "name: lab-", [at("1:7", "FILE-BAD-VALUE", "name", "'lab-'", "lower-case")]),
    ("name: lab", "name: images", [at("1:7", "FILE-BAD-VALUE", "name", "'images'", "state folder")]),
    ("name: lab", "name:", [at("1:1", "FILE-MISSING-KEY", "name")]),
    ("{kind: lab}", "{kind: lap}", [at("2:18", "FILE-UNKNOWN-NAME", "provider.kind", "'lap'", "lab?")]),
    ("{kind: lab}", "{}", [at("2:11", "FILE-MISSING-KEY", "provider.kind", "lab or ssh")]),
    ("{kind: lab}", "lab", [at("2:11", "FILE-BAD-VALUE", "provider", "'lab'", "mapping")]),
    ("feeds: [a, b]\n", "feeds: [a, b, a]\n", [at("3:8", "FILE-BAD-VALUE", "feeds", "'a'", "twice")]),
    ("feeds: [a, b]\n", "feeds: [a, b]\nsla: 100\n", [at("4:6", "FILE-BAD-VALUE", "sla", "'100'", "less than 100")]),
    ("feeds: [a, b]\n", "feeds: [a, b]\nsla: nan\n", [at("4:6", "FILE-BAD-VALUE", "sla", "'nan'", "finite")]),
    (
        "feeds: [a, b]\n",
        "feeds: [a, b]\nsla: 1" + "0" * 5000 + "\n",
        [at("4:6", "FILE-BAD-VALUE", "sla", "'1" + "0" * 56 + "...'", "finite")],
    ),
    ("24}\nhosts", "24, mtu: 1e3}\nhosts", [at("9:37", "FILE-BAD-VALUE", "networks.tunnel.mtu", "'1e3'", "integer")]),
    (
        "10.71.1.0/24",
        "10.71.1.1/24",
        [at("9:18", "FILE-BAD-VALUE", "networks.tunnel.cidr", "'10.71.1.1/24'", "host bits")],
    ),
    (
        "10.71.1.0/24",
        "10.71.1.0/31",
        [
            at("9:18", "FILE-BAD-VALUE", "networks.tunnel.cidr", "'10.71.1.0/31'", "/8", "/29"),
            at(
                "14:55", "FILE-BAD-ADDRESS", "hosts.c1.networks.tunnel", "10.71.1.11", "10.71.1.0/31", "outside", more=2
            ),
        ],
    ),
    ("[compute]", "[controll]", [at("16:13", "FILE-UNKNOWN-NAME", "hosts.w1.roles[0]", "'controll'", "control?")]),
    ("[compute]", "[]", [at("16:12", "FILE-BAD-VALUE", "hosts.w1.roles", "empty")]),
    ("[compute]", "compute, control", [at("16:12", "FILE-BAD-VALUE", "hosts.w1.roles", "[compute, control]")]),
    ("[compute]", "comptue", [at("16:12", "FILE-UNKNOWN-NAME", "hosts.w1.roles:", "compute?")]),
    ("10.71.0.21", "FILL-IN", [at("17:28", "FILE-BAD-VALUE", "hosts.w1.networks.management", "FILL-IN")]),
    (
        "10.71.0.21",
        "10.71.0.256",
        [at("17:28", "FILE-BAD-VALUE", "hosts.w1.networks.management", "'10.71.0.256'", "IPv4 address")],
    ),
    # references
    ("rack: r[1-3]", "rack: rr1", [at("13:11", "FILE-UNKNOWN-NAME", "hosts.c1.rack", "'rr1'", "r1?", more=2)]),
    ("[a, b], sw", "[a, c], sw", [at("6:23", "FILE-UNKNOWN-NAME", "racks.r1.feeds", "'c'", "a, b", more=2)]),
    ("switches: [s1]", "switches: [s3]", [at("6:38", "FILE-UNKNOWN-NAME", "racks.r1.switches", "'s3'", "s2?", more=2)]),
    (
        "feeds: [a, b]\n",
        "",
        [
            at("5:20", "FILE-UNKNOWN-NAME", "racks.r1.feeds", "'a'", "`feeds`", more=2),
            at("5:23", "FILE-UNKNOWN-NAME", "racks.r1.feeds", "'b'", "`feeds`", more=2),
        ],
    ),
    ("[compute]", "[compute]\n    feeds: [A]", [at("17:13", "FILE-UNKNOWN-NAME", "hosts.w1.feeds", "'A'", "a?")]),
    (
        "  tunnel:",
        "  tunel:",
        [
            at("9:3", "FILE-UNKNOWN-NAME", "networks.tunel", "'tunel'", "tunnel?"),
            at("14:47", "FILE-UNKNOWN-NAME", "hosts.c1.networks.tunnel", "`networks`", more=2),
        ],
    ),
    (
        "{management: 10.71.0.21}",
        "{management: 10.71.0.21, tunel: 10.71.1.21}",
        [at("17:40", "FILE-UNKNOWN-NAME", "hosts.w1.networks.tunel", "'tunel'", "tunnel?")],
    ),
    # addresses
    (
        ALL_HOSTS,
        "10.72.0.[11-13]",
        [
            at(
                "14:28",
                "FILE-BAD-ADDRESS",
                "hosts.c1.networks.management",
                "10.72.0.11",
                "10.71.0.0/24",
                "outside",
                more=2,
            )
        ],
    ),
    (
        "10.71.0.21",
        "10.71.0.12",
        [at("17:28", "FILE-ADDRESS-CONFLICT", "hosts.w1.networks.management", "10.71.0.12", "c2")],
    ),
    (
        "10.71.0.21",
        "10.71.0.10",
        [at("17:28", "FILE-ADDRESS-CONFLICT", "hosts.w1.networks.management", "10.71.0.10", "vip")],
    ),
    (
        "10.71.0.21",
        "10.71.0.1",
        [at("17:28", "FILE-ADDRESS-CONFLICT", "hosts.w1.networks.management", "10.71.0.1", "gateway")],
    ),
    (
        "10.71.0.21",
        "10.71.0.255",
        [
            at(
                "17:28",
                "FILE-BAD-ADDRESS",
                "hosts.w1.networks.management",
                "10.71.0.255",
                "10.71.0.0/24",
                "host address",
            )
        ],
    ),
    (
        "{management: 10.71.0.21}",
        "{tunnel: 10.71.1.21}",
        [at("17:5", "FILE-MISSING-KEY", "hosts.w1.networks.management")],
    ),
    (
        "10.71.1.0/24",
        "10.71.0.0/16",
        [at("9:18", "FILE-ADDRESS-CONFLICT", "networks.tunnel.cidr", "10.71.0.0/16", "10.71.0.0/24", "management")],
    ),
    (", vip: 10.71.0.10", "", [at("8:3", "FILE-MISSING-KEY", "networks.management.vip")]),
    (
        "vip: 10.71.0.10",
        "vip: 10.70.0.10",
        [at("8:41", "FILE-BAD-ADDRESS", "networks.management.vip", "10.70.0.10", "10.71.0.0/24", "outside")],
    ),
    (
        "vip: 10.71.0.10",
        "vip: 10.71.0.1",
        [at("8:41", "FILE-ADDRESS-CONFLICT", "networks.management.vip", "10.71.0.1", "gateway")],
    ),
    (
        "vip: 10.71.0.10",
        "vip: 10.71.0.10, gateway: 10.71.0.0",
        [at("8:62", "FILE-BAD-ADDRESS", "networks.management.gateway", "10.71.0.0", "10.71.0.0/24", "host address")],
    ),
    # names
    ("c[1-3]:", "c_[1-3]:", [at("11:3", "FILE-BAD-VALUE", "hosts.c_1", "'c_1'", "DNS label", more=2)]),
    ("w1:", "localhost:", [at("15:3", "FILE-BAD-VALUE", "hosts.localhost", "'localhost'", "DNS label")]),
    ("w1:", "w1_a:", [at("15:3", "FILE-BAD-VALUE", "hosts.w1_a", "'w1_a'", "DNS label")]),
    ("w1:", "a2345678901234-6:", [at("15:3", "FILE-BAD-VALUE", "hosts.a2345678901234-6", "15")]),
    ("w1:", "c2:", [at("15:3", "FILE-DUPLICATE-KEY", "hosts.c2", "line 11")]),
    # ranges
    ("rack: r[1-3]", "rack: r[1-2]", [at("13:11", "FILE-BAD-RANGE", "'r[1-2]'", "'c[1-3]'", "length 2", "length 3")]),
    (
        "10.71.0.21",
        '"10.71.0.[21-22]"',
        [at("17:28", "FILE-BAD-RANGE", "'10.71.0.[21-22]'", "'w1'", "length 2", "no range")],
    ),
    ("c[1-3]:", "c[3-1]:", [at("11:3", "FILE-BAD-RANGE", "'c[3-1]'", "before")]),
    ("c[1-3]:", "c[1-5001]:", [at("11:3", "FILE-BAD-RANGE", "'c[1-5001]'", "5000", "longer")]),
    (
        "c[1-3]:",
        "c[1-99999999999999999999]:",
        [at("11:3", "FILE-BAD-RANGE", "'c[1-99999999999999999999]'", "5000", "longer")],
    ),
    ("c[1-3]:", "c[1-3]-[1-2]:", [at("11:3", "FILE-BAD-RANGE", "'c[1-3]-[1-2]'", "differ")]),
    ("10.71.0.21", "10.71.0.[21-22]", [at("17:36", "FILE-SYNTAX", "quotes")]),
    ("c[1-3]:", "c[1:3]:", [at("11:3", "FILE-BAD-RANGE", "'c[1:3]'", "[1-3]")]),
    ("rack: r[1-3]", "rack: r[1,2,3]", [at("13:11", "FILE-BAD-RANGE", "'r[1,2,3]'", "[1-3]")]),
    ("name: lab\n", "name: lab\nsla: 0.9999\n", [at("2:6", "FILE-BAD-VALUE", "sla", "'0.9999'", "percentage")]),
    # BMC and SSH
    ("[compute]", "[compute]\n    ssh: {port: 23}", [at("17:5", "FILE-MISPLACED-KEY", "hosts.w1.ssh", "kind: ssh")]),
    ("{kind: lab}", "{kind: ssh, key: id_rsa}", [at("2:28", "FILE-BAD-VALUE", "provider.key", "'id_rsa'", "~/")]),
    # unsupported or invalid YAML
    (
        "[compute]",
        "!!python/object/apply:os.system [compute]",
        [at("16:12", "FILE-UNSUPPORTED-YAML", "'tag:yaml.org,2002:python/object/apply:os.system'", "tags")],
    ),
    (
        "[compute]",
        "&a [*a]",
        [at("16:16", "FILE-SYNTAX", "'a'", "alias"), at("16:16", "FILE-BAD-VALUE", "hosts.w1.roles[0]", "no value")],
    ),
    ("    rack:", "\track:", [at("13:1", "FILE-SYNTAX", "tab")]),
    ("rack: r[1-3]", "rack:r[1-3]", [at("13:5", "FILE-SYNTAX", "a space after")]),
    ("    rack:", "   rack:", [at("13:4", "FILE-SYNTAX", "indentation")]),
    ("[compute]\n", "[compute\n", [at("17:13", "FILE-SYNTAX", "line 16", "comma")]),
    ("rack: r", "rack:\u00a0r", [at("13:5", "FILE-SYNTAX", "U+00A0")]),
    (
        "hosts:",
        "---\nhosts:",
        [at("1:1", "FILE-MISSING-KEY", "hosts"), at("10:1", "FILE-UNSUPPORTED-YAML", "document")],
    ),
    (
        "name: lab",
        'name: "a\\u0007"',
        [
            at("1:7", "FILE-ENCODING", "'a\\x07'", "control"),
            at("1:7", "FILE-BAD-VALUE", "name", "'a\\x07'", "lower-case"),
        ],
    ),
]


@pytest.mark.parametrize(("old", "new", "expected"), EDITS, ids=[f"{old[:14]!r}-{new[:24]!r}" for old, new, _ in EDITS])
def test_one_mistake(file: Path, old: str, new: str, expected: list[Expected]) -> None:
    assert old in LAB
    assert_problems(file, LAB.replace(old, new, 1), expected)


OUTSIDE = "hosts:\n  c1:\n    roles: [control]\n    networks: {"
METAL_EDITS: list[tuple[str, str, list[Expected]]] = [
    (
        "c2:\n    roles: [control]",
        "c2:\n    roles: [storage]",
        [at("10:3", "FILE-MISSING-KEY", "hosts.c2", "disks", "/dev/disk/by-id")],
    ),
    (
        "c2:\n    roles: [control]",
        "c2:\n    disks: [sdb]\n    roles: [storage]",
        [at("11:12", "FILE-BAD-VALUE", "hosts.c2.disks", "mapping")],
    ),
    (
        OUTSIDE,
        "  external: {cidr: 192.0.2.0/24, gateway: 192.0.2.9, floating: [192.0.2.9, 192.0.2.99]}\n"
        + OUTSIDE
        + "external: 192.0.2.11, ",
        [
            at("5:43", "FILE-ADDRESS-CONFLICT", "networks.external.gateway", "192.0.2.9", "floating"),
            at("9:26", "FILE-ADDRESS-CONFLICT", "hosts.c1.networks.external", "192.0.2.11", "floating"),
        ],
    ),
    (
        OUTSIDE,
        "  external: {cidr: 192.0.2.0/24, floating: [192.0.2.99, 192.0.2.9]}\n" + OUTSIDE,
        [at("5:44", "FILE-BAD-VALUE", "networks.external.floating", "[192.0.2.9, 192.0.2.99]")],
    ),
    (
        "vip: 10.20.0.10",
        "vip: 10.20.0.10, floating: [10.20.0.99, 10.20.1.1]",
        [
            at("4:53", "FILE-MISPLACED-KEY", "networks.management.floating"),
            at("4:76", "FILE-BAD-ADDRESS", "networks.management.floating", "10.20.1.1", "10.20.0.0/24", "outside"),
        ],
    ),
    (
        "10.20.0.12}",
        "10.20.0.12}\n    bmc: {address: 10.20.9.11, system: /s/1, username: u, password_file: /etc/p}",
        [at("13:5", "FILE-DUPLICATE-DEVICE", "hosts.c2.bmc", "BMC of c1")],
    ),
    (
        "10.20.0.12}",
        "10.20.0.12}\n    bmc: {address: 10.20.9.11, port: 443, system: /s/1, username: u, password_file: /etc/p}",
        [at("13:5", "FILE-DUPLICATE-DEVICE", "hosts.c2.bmc", "BMC of c1")],
    ),
    (
        "10.20.0.12}",
        "10.20.0.12}\n    ssh: {address: 10.20.0.11}",
        [at("13:5", "FILE-DUPLICATE-DEVICE", "hosts.c2.ssh", "10.20.0.11", "of c1")],
    ),
    ("system: /s/1", "system: s/1", [at("9:40", "FILE-BAD-VALUE", "hosts.c1.bmc.system", "'s/1'", "Redfish")]),
    (", username: u", "", [at("9:5", "FILE-MISSING-KEY", "hosts.c1.bmc.username")]),
    (
        "password_file: /etc/p",
        f"password_file: {PASSWORD}",
        [at("9:74", "FILE-BAD-VALUE", "hosts.c1.bmc.password_file", "~/")],
    ),
    (
        "password_file: /etc/p",
        f"password: {PASSWORD}",
        [
            at("9:5", "FILE-MISSING-KEY", "hosts.c1.bmc.password_file"),
            at("9:59", "FILE-UNKNOWN-KEY", "'hosts.c1.bmc.password'", "password_file?"),
        ],
    ),
    (
        "address: 10.20.9.11",
        "address: 10.20.9.11, port: 65536",
        [at("9:38", "FILE-BAD-VALUE", "hosts.c1.bmc.port", "'65536'", "65535")],
    ),
]


@pytest.mark.parametrize(("old", "new", "expected"), METAL_EDITS)
def test_one_mistake_with_ssh(file: Path, old: str, new: str, expected: list[Expected]) -> None:
    assert old in METAL
    assert_problems(file, METAL.replace(old, new, 1), expected)


WHOLE_FILES: list[tuple[bytes, list[Expected]]] = [
    (b"", [at("1:1", "FILE-EMPTY")]),
    (b"# nothing\n", [at("1:1", "FILE-EMPTY")]),
    (b"~\n", [at("1:1", "FILE-EMPTY")]),
    (b"\n- a\n", [at("2:1", "FILE-SYNTAX", "`name:`")]),
    (b"name: lab\nsla: \xff\n", [at("2:6", "FILE-ENCODING", "0xff")]),
    (LAB.encode("utf-16"), [at("1:1", "FILE-ENCODING", "UTF-16")]),
    ("é: é\x00".encode(), [at("1:5", "FILE-ENCODING", "U+0000")]),
    (b"a: " + b"[" * 100_000, [at("1:36", "FILE-TOO-LARGE", "32", "nested")]),
    (b"a: [1\nb: 2\n", [at("2:2", "FILE-SYNTAX", "line 1", "comma")]),
    (
        b"a: &a [x,x,x,x,x,x,x,x,x,x]\n"
        + b"".join(b"%c: &%c [%s]\n" % (98 + i, 98 + i, b", ".join([b"*%c" % (97 + i)] * 10)) for i in range(9)),
        [at("6:8", "FILE-TOO-LARGE", "200000", "aliases")],
    ),
    (
        b"hosts: {" + b", ".join(b'"a%dx[1-5000]": {}' % i for i in range(200)) + b"}",
        [at("1:815", "FILE-TOO-LARGE", "200000", "ranges")],
    ),
    (b"a: [" + b"x," * 600_000 + b"]", [at("1:1", "FILE-TOO-LARGE", "1 MiB")]),
]


@pytest.mark.parametrize(("data", "expected"), WHOLE_FILES, ids=[repr(data[:16]) for data, _ in WHOLE_FILES])
def test_no_document(file: Path, data: bytes, expected: list[Expected]) -> None:
    assert_problems(file, data, expected)


def test_all_problems_are_reported_at_once(file: Path) -> None:
    text = LAB.replace("feeds: [a, b]\n", "feeds: [a]\nsla: high\n", 1).replace("[compute]", "[computer]")
    text = text.replace("10.71.0.21", "10.72.0.21").replace("rack:", "rak:")
    expected = [
        at("4:6", "FILE-BAD-VALUE", "sla", "'high'", "a number"),
        at("7:23", "FILE-UNKNOWN-NAME", "racks.r1.feeds", "'b'", "from a (", more=2),
        at("14:5", "FILE-UNKNOWN-KEY", "'hosts.c1.rak'", "rack?", more=2),
        at("17:13", "FILE-UNKNOWN-NAME", "hosts.w1.roles[0]", "'computer'", "compute?"),
        at("18:28", "FILE-BAD-ADDRESS", "hosts.w1.networks.management", "10.72.0.21", "10.71.0.0/24"),
    ]
    assert_problems(file, text, expected)
    with pytest.raises(SpecError) as caught:
        load_spec(file)
    assert caught.value.code == "FILE-BAD-VALUE"
    assert caught.value.codes == ("FILE-BAD-VALUE", "FILE-UNKNOWN-NAME", "FILE-UNKNOWN-KEY", "FILE-BAD-ADDRESS")


def test_no_file(tmp_path: Path) -> None:
    for path, code, text in [
        (tmp_path, "FILE-UNREADABLE", "regular file"),
        (tmp_path / "none.yaml", "FILE-NOT-FOUND", "no such file"),
        (Path("/dev/zero"), "FILE-UNREADABLE", "regular file"),
        (tmp_path / ("x" * 300), "FILE-UNREADABLE", "File name too long"),
    ]:
        with pytest.raises(SpecError, match=text) as caught:
            load_spec(path)
        assert caught.value.codes == (code,)
        assert caught.value.message.startswith(f"{path}:1:1: ")


@pytest.mark.parametrize("name", ["a\0b", "\udcff", "a\nb"])
def test_odd_file_names_can_be_printed(name: str) -> None:
    with pytest.raises(SpecError) as caught:
        load_spec(Path(name))
    assert len(caught.value.message.encode().splitlines()) == 1


def test_a_value_with_line_breaks_stays_on_one_line(file: Path) -> None:
    ((_, line),) = problems(file, LAB.replace("w1:", '"w\\n1":'))
    assert line.startswith("15:3: hosts.'w\\n1':")
