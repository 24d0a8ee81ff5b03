"""Resolving a Spec and a service catalogue into a Cloud."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any, ClassVar, cast

import pytest
from pydantic import BaseModel, ConfigDict

from fournines.errors import SpecError
from fournines.model import Offer, json_schema_of, load, resolve
from fournines.model.cloud import Cloud, Disk, Endpoint, Failover, Host, Needs, Role, Ssh, Strategy
from fournines.model.protocols import ConfigError
from fournines.model.spec import load_spec
from fournines.model.strategies import ACTIVE_ACTIVE, ACTIVE_BACKUP, EXTERNAL, QUORUM
from fournines.services import catalogue

ROOT = Path(__file__).parents[3]
GOLDEN = ROOT / "tests/golden/cloud-lab.json"


class NoOptions(BaseModel):
    model_config = ConfigDict(extra="forbid")


class StoreOptions(NoOptions):
    megabytes: int = 64
    mode: str | None = None


def offers(*found: type[Offer]) -> Mapping[str, Offer]:
    return {offer.name: offer() for offer in found}


class Store:
    name: ClassVar[str] = "store"
    roles: ClassVar[tuple[Role, ...]] = ("control",)
    strategies: ClassVar[tuple[Strategy, ...]] = (QUORUM, ACTIVE_BACKUP, EXTERNAL)
    designs: ClassVar[tuple[Strategy, ...]] = ()
    needs: ClassVar[tuple[Needs, ...]] = ()
    failover: ClassVar[Failover | None] = None
    endpoints: ClassVar[tuple[Endpoint, ...]] = ()
    by_default: ClassVar[bool] = True
    at_most: ClassVar[int | None] = None
    options: ClassVar[type[Any]] = StoreOptions

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        return tuple(host for host in hosts if host.roles & {*self.roles})

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        return ()


class Api(Store):
    name: ClassVar[str] = "api"
    strategies: ClassVar[tuple[Strategy, ...]] = (ACTIVE_ACTIVE,)
    needs: ClassVar[tuple[Needs, ...]] = (Needs("store", "majority"), Needs("cache", soft=True))
    endpoints: ClassVar[tuple[Endpoint, ...]] = (Endpoint("api", 5000, "/v3", "identity"),)
    options: ClassVar[type[Any]] = NoOptions


class Cache(Store):
    """Has a hard dependency on the API, which has a soft one on the cache: not a cycle."""

    name: ClassVar[str] = "cache"
    needs: ClassVar[tuple[Needs, ...]] = (Needs("api"),)


class Worker(Store):
    name: ClassVar[str] = "worker"
    roles: ClassVar[tuple[Role, ...]] = ("compute",)
    needs: ClassVar[tuple[Needs, ...]] = (Needs("api"),)


class Boss(Store):
    name: ClassVar[str] = "boss"
    needs: ClassVar[tuple[Needs, ...]] = (Needs("worker"),)


FOUR = offers(Worker, Cache, Api, Store)

LAB = """\
name: lab
feeds: [a, b]
switches: [s1]
racks:
  r1: {feeds: [a, b], switches: [s1], zone: east}
networks:
  management: {cidr: 10.71.0.0/24, vip: 10.71.0.10}
hosts:
  c[1-3]: {roles: [control], rack: r1, networks: {management: "10.71.0.[11-13]"}}
  w1: {roles: [compute], rack: r1, feeds: [a], switches: [], networks: {management: 10.71.0.21}}
  w2: {roles: [compute], networks: {management: 10.71.0.22}}
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "cloud.yaml"
    path.write_text(LAB)
    return path


def load_error(file: Path, text: str, found: Mapping[str, Offer] = FOUR) -> SpecError:
    file.write_text(text)
    with pytest.raises(SpecError) as caught:
        load(file, found)
    return caught.value


def assert_problems(error: SpecError, *expected: tuple[str, ...]) -> None:
    """Each expected problem is a code, then the values that its line must contain."""
    for failure, (code, *values) in zip(error.failures or (error,), expected, strict=True):
        assert failure.code == code, failure.message
        assert [value for value in values if value not in failure.message] == [], failure.message


def test_order_follows_hard_needs_only(file: Path) -> None:
    for found in (FOUR, {name: FOUR[name] for name in reversed(list(FOUR))}):
        assert list(load(file, found).services) == ["store", "api", "cache", "worker"]


def test_placement(file: Path) -> None:
    cloud = load(file, FOUR)
    assert [daemon.id for daemon in cloud.services["api"].daemons] == ["api@c1", "api@c2", "api@c3"]
    assert [host.name for host in cloud.services["worker"].hosts] == ["w1", "w2"]
    assert cloud.services["store"].strategy is QUORUM
    assert cloud.services["store"].options == {"megabytes": 64, "mode": None}
    assert cloud.url("api") == "https://10.71.0.10:5000/v3"
    assert cloud.sla == 0.9999


def test_failure_domains(file: Path) -> None:
    cloud = load(file, FOUR)
    found = {host.name: (host.rack, host.zone, host.feeds, host.switches) for host in cloud.hosts}
    assert found["c2"] == ("r1", "east", ("a", "b"), ("s1",))
    assert found["w1"] == ("r1", "east", ("a",), ())
    assert found["w2"] == (None, "nova", (), ())


def test_choices(file: Path) -> None:
    file.write_text(LAB + "services:\n  store: {strategy: active-backup, megabytes: 7, mode: off}\n  api:\n")
    store = load(file, FOUR).services["store"]
    assert store.strategy is ACTIVE_BACKUP
    assert store.options == {"megabytes": 7, "mode": "off"}


def test_an_external_service_has_no_hosts(file: Path) -> None:
    file.write_text(LAB + "services: {store: {strategy: external}}\n")
    cloud = load(file, FOUR)
    assert cloud.services["store"].hosts == ()
    assert list(cloud.services) == ["store", "api", "cache", "worker"]


def test_service_without_hosts_is_left_out(file: Path) -> None:
    file.write_text(LAB.replace("compute", "network"))
    assert "worker" not in load(file, FOUR).services


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("services: {stor: {}}", [("FILE-UNKNOWN-NAME", ":12:12: services:", "'stor'", "store?")]),
        ("services: {x: {}}", [("FILE-UNKNOWN-NAME", ":12:12: services:", "'x'", "nines schema")]),
        (
            "services: {store: {strategy: quorom}}",
            [("FILE-UNKNOWN-NAME", ":12:30: services.store.strategy:", "'quorom'", "quorum?")],
        ),
        (
            "services: {api: {strategy: quorum}}",
            [("FILE-BAD-STRATEGY", ":12:28: services.api.strategy:", "quorum", "active-active")],
        ),
        (
            "services: {store: {megabyte: 1}}",
            [("FILE-UNKNOWN-KEY", ":12:20: ", "'services.store.megabyte'", "megabytes?")],
        ),
        (
            "services: {store: {megabytes: lots}}",
            [("FILE-BAD-VALUE", ":12:31: services.store.megabytes:", "integer", "'lots'")],
        ),
        (
            "services: {store: {megabytes: [1], strategy: [quorum]}, api: x}",
            [
                ("FILE-BAD-VALUE", ":12:31: services.store.megabytes:", "integer"),
                ("FILE-BAD-VALUE", ":12:46: services.store.strategy:", "'active-active', 'active-backup', 'quorum'"),
                ("FILE-BAD-VALUE", ":12:62: services.api:", "mapping", "'x'"),
            ],
        ),
    ],
)
def test_invalid_choices_have_positions(file: Path, text: str, expected: list[tuple[str, ...]]) -> None:
    assert_problems(load_error(file, LAB + text + "\n"), *expected)


def test_service_errors_are_reported_with_all_others(file: Path) -> None:
    text = LAB.replace("rack: r1, networks", "rack: rx, networks") + "sla: x\nservices: {stor: {}}\n"
    expected = ("FILE-UNKNOWN-NAME", ":9:36: "), ("FILE-BAD-VALUE", ":12:6: "), ("FILE-UNKNOWN-NAME", ":13:12: ")
    assert_problems(load_error(file, text), *expected)


def test_missing_roles(file: Path) -> None:
    no_controllers = load_error(file, LAB.replace("[control]", "[network]"))
    assert_problems(no_controllers, ("FILE-MISSING-ROLE", ":8:1: ", "role control", "cache, api, store"))
    no_workers = LAB.replace("[compute]", "[network]")
    for error in (
        load_error(file, no_workers, {**FOUR, **offers(Boss)}),
        load_error(file, no_workers + "services: {worker: {}}\n"),
    ):
        assert_problems(error, ("FILE-MISSING-ROLE", ":8:1: ", "role compute"))
        assert error.message.endswith(" by worker")


def test_a_dependency_cycle_is_reported(file: Path) -> None:
    class Cyclic(Store):
        needs: ClassVar[tuple[Needs, ...]] = (Needs("api"),)

    error = load_error(file, LAB, {**FOUR, **offers(Cyclic)})
    assert error.codes == ("FILE-SERVICE-DEPENDENCY",)
    assert error.message.endswith((": store <- api <- store", ": api <- store <- api"))


def test_an_unmet_dependency_is_reported(file: Path) -> None:
    assert_problems(load_error(file, LAB, offers(Api)), ("FILE-SERVICE-DEPENDENCY", "api needs store"))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("services: {stor: {}}", ("FILE-UNKNOWN-NAME", "stor;", "worker, cache, api, store")),
        ("services: {api: {strategy: quorum}}", ("FILE-BAD-STRATEGY", "api", "quorum", "active-active")),
        ("services: {store: {megabyte: 1}}", ("FILE-BAD-VALUE", "services.store.megabyte: Extra inputs")),
    ],
)
def test_resolve_refuses_without_positions(file: Path, text: str, expected: tuple[str, ...]) -> None:
    file.write_text(LAB + text + "\n")
    spec = load_spec(file)
    with pytest.raises(SpecError) as caught:
        resolve(spec, FOUR)
    assert_problems(caught.value, expected)
    assert file.name not in caught.value.message


def test_metal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/op")
    cloud = load(ROOT / "clouds/metal-example.yaml", catalogue())
    assert (cloud.provider, cloud.fidelity, len(cloud.hosts)) == ("ssh", "metal", 10)
    key = "/home/op/.ssh/id_ed25519"
    assert cloud.host("ctl2").ssh == Ssh("10.20.0.12", 22, "root", key)
    assert cloud.host("cmp04").ssh == Ssh("10.20.0.24", 2222, "deploy", key)
    bmc = cloud.host("cmp03").bmc
    assert bmc
    assert (bmc.address, bmc.port, bmc.password_file) == ("10.20.9.23", 443, "/etc/fournines/bmc-password")
    assert bmc.verify
    assert cloud.host("cmp04").feeds == ("feed-a",)


def plain(value: object) -> object:
    """Encodes the types that JSON lacks: role sets and addresses."""
    return sorted(cast("frozenset[str]", value)) if isinstance(value, frozenset) else str(value)


def test_lab_is_golden() -> None:
    """After an intended change, run with NINES_UPDATE_GOLDEN=1 and review the diff."""
    resolved = asdict(load(ROOT / "clouds/lab.yaml", FOUR))
    assert resolved.pop("source") == (ROOT / "clouds/lab.yaml").read_bytes()
    assert resolved.pop("internal_name") is None
    found = json.dumps(resolved, indent=1, default=plain) + "\n"
    if os.environ.get("NINES_UPDATE_GOLDEN"):
        GOLDEN.write_text(found)
    assert found == GOLDEN.read_text()


def test_lab_with_the_real_services() -> None:
    cloud = load(ROOT / "clouds/lab.yaml", catalogue())
    order = list(cloud.services)
    roles = {role for host in cloud.hosts for role in host.roles}
    default = (
        each for each in catalogue().values() if each.wanted({}) and not (each.arbitrates or each.terminates_tls)
    )
    assert set(order) == {each.name for each in default if roles & {*each.roles}} - {"bgp"}
    for name, placement in cloud.services.items():
        with_role = [host.name for host in cloud.hosts if host.roles & {*catalogue()[name].roles}]
        assert [host.name for host in placement.hosts] == with_role[: catalogue()[name].at_most]
        for need in placement.needs:
            assert need.soft or order.index(need.target) < order.index(name)


def test_tunnels_default_to_management_and_network_hosts_need_the_external(file: Path) -> None:
    file.write_text(LAB)
    assert load(file, catalogue()).network("tunnel").name == "management"
    both = LAB.replace("w2: {roles: [compute]", "w2: {roles: [network, compute]")
    assert_problems(load_error(file, both, catalogue()), ("FILE-SERVICE-CONFIG", ":11:3: hosts.w2:", "external"))


STORAGE = """
  s[1-4]:
    roles: [storage]
    rack: r[1-4]
    networks: {management: "10.71.0.[31-34]"}
    disks: {a: {}, b: {gigabytes: 16, db_gigabytes: 2}}
"""


def with_storage(text: str = STORAGE, services: str = "") -> str:
    racks = "  r[2-4]: {}\n"
    control = LAB[: LAB.index("  w1:")]
    return control.replace("networks:\n", racks + "networks:\n", 1) + text.lstrip("\n") + services


def test_a_labs_disks_are_files(file: Path) -> None:
    file.write_text(with_storage())
    disks = load(file, catalogue()).host("s2").disks
    assert disks[0] == Disk("a", "/srv/disks/a", "s2-a", None, 8 << 30, size=8 << 30)
    assert disks[1] == Disk("b", "/srv/disks/b", "s2-b", "/srv/disks/b.db", 16 << 30, 2 << 30, size=16 << 30)


def test_mons_are_an_odd_number(file: Path) -> None:
    file.write_text(with_storage())
    cloud = load(file, catalogue())
    assert [host.name for host in cloud.services["ceph"].hosts] == ["s1", "s2", "s3"]
    assert [host.name for host in cloud.services["ceph-osd"].hosts] == ["s1", "s2", "s3", "s4"]


def test_members_are_spread_over_racks(file: Path) -> None:
    file.write_text(
        with_storage(
            STORAGE.replace("r[1-4]", "r[1-1]").replace("s[1-4]", "s[1-1]").replace("[31-34]", "[31-31]")
            + STORAGE.replace("s[1-4]", "s[2-5]").replace("[31-34]", "[32-35]")
        )
    )
    chosen = load(file, catalogue()).services["ceph-mgr"].hosts
    assert [host.rack for host in chosen] == ["r1", "r2"]


@pytest.mark.parametrize(
    ("services", "expected"),
    [
        ("{size: 5, min_size: 3}", ("FILE-SERVICE-CONFIG", "services.ceph.size:", " 5 ", " 4 ", "storage")),
        ("{size: 3, min_size: 4}", ("FILE-BAD-VALUE", "min_size 4", "size 3")),
    ],
)
def test_impossible_replica_counts(file: Path, services: str, expected: tuple[str, ...]) -> None:
    assert_problems(load_error(file, with_storage(services=f"services: {{ceph: {services}}}\n"), catalogue()), expected)


def test_one_l3_agent_per_router_is_refused(file: Path) -> None:
    def text(hosts: int) -> str:
        return with_storage(services=f"services: {{neutron: {{max_l3_agents_per_router: {hosts}}}}}\n")

    expected = ("FILE-BAD-VALUE", "services.neutron.max_l3_agents_per_router:", "'1'")
    assert_problems(load_error(file, text(1), catalogue()), expected)
    for hosts in (0, 2):
        file.write_text(text(hosts))
        assert load(file, catalogue()).services["neutron"].options["max_l3_agents_per_router"] == hosts


def test_racks_as_failure_domain_need_racks(file: Path) -> None:
    text = with_storage(STORAGE.replace("    rack: r[1-4]\n", ""), "services: {ceph: {failure_domain: rack}}\n")
    first = load_error(file, text, catalogue()).failures[0]
    assert first.code == "FILE-SERVICE-CONFIG"
    assert "hosts.s1:" in first.message
    assert "services.ceph.failure_domain" in first.message


@pytest.mark.parametrize(
    ("disks", "expected"),
    [
        ("", ("FILE-MISSING-KEY", "hosts.s1:", "`disks: {a: {}, b: {}}`")),
        ("disks: {a: {gigabytes: 3}}", ("FILE-BAD-VALUE", "hosts.s1.disks.a.gigabytes:", "equal to 4")),
        ("disks: {a: {device: /dev/sdb}}", ("FILE-MISPLACED-KEY", "hosts.s1.disks.a.device:", "kind: ssh")),
        ("disks: {A: {}}", ("FILE-BAD-VALUE", "hosts.s1.disks.A:", "lower-case")),
    ],
)
def test_invalid_disks(file: Path, disks: str, expected: tuple[str, ...]) -> None:
    text = with_storage(STORAGE.replace("disks: {a: {}, b: {gigabytes: 16, db_gigabytes: 2}}", disks))
    assert_problems(load_error(file, text, catalogue()), expected)


def test_schema_has_the_services() -> None:
    services = json_schema_of(FOUR)["properties"]["services"]["properties"]
    assert list(services) == list(FOUR)
    assert services["store"]["properties"]["strategy"]["enum"] == ["quorum", "active-backup", "external"]
    json.dumps(json_schema_of(catalogue()))
