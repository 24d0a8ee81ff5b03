"""Stages from the real catalogue and the lab's cloud, and inspection of its hosts."""

from __future__ import annotations

import json
import os
import re
import threading
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from types import MappingProxyType

import pytest
from deploy_support import NOWHERE, LocalHost

from fournines.deploy import base
from fournines.deploy import inspect as inspect_module
from fournines.deploy import stages as deploy
from fournines.deploy.inspect import HostView, check_health, inspect
from fournines.errors import NinesError
from fournines.events import Event
from fournines.model import Cloud, load
from fournines.model.cloud import Host, Needs, Placement
from fournines.model.resources import File, Package, Resource, Sysctl, Unit
from fournines.model.steps import Check, Command, HostPart, Stage, Tcp
from fournines.model.strategies import QUORUM
from fournines.services import Service, catalogue
from fournines.services.tls import RENEWAL_CONFIG
from fournines.state import Vault

LAB = Path(__file__).parents[3] / "clouds/lab.yaml"


class Store(Service):
    """A made-up service whose files a test chooses."""

    name = "store"
    strategies = (QUORUM,)
    packages = ("store-server",)
    masked = ("store.service",)
    content = "one\n"

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path="/etc/shared.conf", content=self.content)

    def health(self, cloud: Cloud, host: Host) -> Check | None:
        return Tcp(awaits="the store to accept connections", address="127.0.0.1", port=9, timeout=1)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="", argv=("echo", json.dumps({"host": host.name, "size": 3})))

    def rolling_order(self, placement: Placement) -> tuple[Host, ...]:
        return placement.hosts[::-1]


class Other(Store):
    name = "other"
    packages = ("other-server",)
    masked = ()
    content = "two\n"

    def health(self, cloud: Cloud, host: Host) -> Check | None:
        return None

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="", argv=("sh", "-c", "echo Traceback; exit 1"))


@pytest.fixture(scope="module")
def lab() -> Cloud:
    return load(LAB, catalogue())


@pytest.fixture
def vault(tmp_path: Path) -> Vault:
    return Vault(tmp_path / "vault")


def small(lab: Cloud, monkeypatch: pytest.MonkeyPatch, *offered: Service, **needs: tuple[Needs, ...]) -> Cloud:
    """The lab's hosts with only these services."""
    offers: Mapping[str, Service] = MappingProxyType({service.name: service for service in offered})
    for module in ("services", "deploy.stages"):
        monkeypatch.setattr(f"fournines.{module}.catalogue", lambda: offers)
    placed = {
        name: Placement(name, QUORUM, lab.hosts, needs.get(name, ()), endpoints=(), options={}) for name in offers
    }
    return replace(lab, services=placed)


def test_the_labs_stages(lab: Cloud, vault: Vault) -> None:
    stages = deploy.stages(lab, vault)
    names = [stage.name for stage in stages]
    assert names[0] == "base"
    assert set(names[1:-1]) == set(lab.services)
    assert names[-1] == "leftovers"
    assert set(stages[-1].after) == set(names[:-1])
    # Draining a disk takes days, and must not hold up the services that depend on Ceph.
    assert "drain undeclared OSDs" in {step.name for step in stages[-1].steps}
    for position, stage in enumerate(stages):
        assert set(stage.after) <= set(names[:position]), f"{stage.name} comes before what it needs"
        assert {part.host for part in stage.parts} <= {host.name for host in lab.hosts}
    assert all("base" in stage.after for stage in stages[1:])
    assert json.dumps([part.resources[0].as_data() for stage in stages for part in stage.parts])
    wanted = {r.name for s in stages for p in s.parts for r in p.resources if isinstance(r, Package)}
    assert deploy.packages(lab) == tuple(sorted(wanted))
    masks = {r.name for s in stages for p in s.parts for r in p.resources if isinstance(r, Unit) and r.masked}
    assert set(deploy.masked(lab)) <= masks


def test_renewal_touches_only_certificates_on_the_given_hosts(lab: Cloud, vault: Vault) -> None:
    first, *stages = deploy.renewal(lab, vault, {"c1", "c2", "n1", "g1"})
    assert [part.host for part in first.parts] == ["c1", "c2", "n1", "g1"]
    authority, series = first.parts[0].resources
    assert series.path == RENEWAL_CONFIG
    assert isinstance(authority, File)
    assert authority.content == vault.ca(), "hosts with another CA are refused"
    assert all((stage.after, stage.steps) == ((), ()) for stage in stages)
    parts = [(stage.name, part) for stage in stages for part in stage.parts]
    assert {part.host for _, part in parts} == {"c1", "c2", "g1"}
    files = {(part.host, each.path) for _, part in parts for each in part.resources if isinstance(each, File)}
    assert files == {
        (host.name, certificate.path)
        for name, placement in lab.services.items()
        for host in placement.hosts
        for certificate in catalogue()[name].certificates(lab, host)
        if host.name in ("c1", "c2", "g1")
    }
    units = {(name, each) for name, part in parts for each in part.resources if isinstance(each, Unit)}
    reloaded = {name for name, _ in units}
    assert reloaded >= {"galera", "haproxy", "haproxy-local", "libvirt"}
    assert "rabbitmq" in {name for name, _ in parts} - reloaded, "a broker rereads its certificate at each handshake"
    assert all((each.running, each.enabled) == (None, None) for _, each in units), "units are only reloaded"


def test_a_part_has_packages_masks_own_resources_and_health(
    lab: Cloud, vault: Vault, monkeypatch: pytest.MonkeyPatch
) -> None:
    needs = (Needs("other"), Needs("cache", soft=True))
    cloud = small(lab, monkeypatch, Other(), Store(), store=needs)
    monkeypatch.setattr(Other, "content", "one\n")
    _, _, store, _ = deploy.stages(cloud, vault)
    assert store.after == ("base", "other")
    assert [part.host for part in store.parts] == [host.name for host in lab.hosts[::-1]]
    assert store.parts[0] == HostPart(
        host=lab.hosts[-1].name,
        resources=(
            Package(name="store-server"),
            Unit(name="store.service", masked=True, enabled=None, running=None),
            File(path="/etc/shared.conf", content="one\n"),
        ),
        health=Tcp(awaits="the store to accept connections", address="127.0.0.1", port=9, timeout=1),
    )


def test_conflicting_declarations_of_one_path(lab: Cloud, vault: Vault, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud = small(lab, monkeypatch, Store(), Other())
    first = lab.hosts[-1].name
    with pytest.raises(NinesError) as caught:
        deploy.stages(cloud, vault)
    assert caught.value.code == "DEPLOY-RESOURCE-CONFLICT"
    assert re.fullmatch(rf"{first}: store and other .* path /etc/shared\.conf .* content", caught.value.message)
    monkeypatch.setattr(Other, "content", "one\n")
    assert len(deploy.stages(cloud, vault)) == 4


def test_an_unknown_service(lab: Cloud, vault: Vault, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud = small(lab, monkeypatch, Store())
    cloud = replace(cloud, services={"stroe": replace(cloud.services["store"], name="stroe")})
    with pytest.raises(NinesError, match="stroe") as caught:
        deploy.stages(cloud, vault)
    assert caught.value.code == "DEPLOY-SERVICE-UNKNOWN"
    assert caught.value.remedy.endswith(": store")


def test_the_base_stage(lab: Cloud, vault: Vault, host: LocalHost, monkeypatch: pytest.MonkeyPatch) -> None:
    stage: Stage = base.stage(lab, vault)
    text = base.hosts_file(lab)
    assert [line.split() for line in text.splitlines()[3:]] == [[h.management, h.name] for h in lab.hosts]
    assert len(stage.steps) == 3 * len(lab.hosts), "the cloud's CA, the node CA, the firewall"
    rules = [r.content for p in stage.parts for r in p.resources if isinstance(r, File) and r.path.endswith(".nft")]
    assert len(set(rules)) == len(lab.hosts), "each host has rules of its own"
    # The check looks for the CA in the bundle, whatever else the bundle holds.
    bundle = host.path("/bundle")
    done = stage.steps[0].done
    assert isinstance(done, Command)
    argv = tuple(word.replace("/etc/ssl/certs/ca-certificates.crt", str(bundle)) for word in done.argv)
    own = host.path("/own")
    check = replace(done, argv=(*argv[:-1], str(own))).as_data()
    own.write_text(vault.ca())
    bundle.write_text("another\n")
    assert not host.ask("wait", check=check, bound=0)["ok"]
    bundle.write_text("another\n" + vault.ca() + "one more\n")
    assert host.ask("wait", check=check, bound=30)["ok"]
    os.utime(bundle, (0, 0))
    assert not host.ask("wait", check=check, bound=0)["ok"], "an older bundle may still hold a retired CA"


def as_provider(lab: Cloud, provider: str) -> Cloud:
    hosts = {host.name: replace(host, container=provider == "lab") for host in lab.hosts}
    services = {name: replace(it, hosts=tuple(hosts[h.name] for h in it.hosts)) for name, it in lab.services.items()}
    return replace(lab, provider=provider, hosts=tuple(hosts.values()), services=services)


def test_real_hosts_raise_kernel_limits_for_many_guests_and_disks(lab: Cloud, vault: Vault) -> None:
    """All routers share the kernel's neighbour table, which by default overflows at a few hundred entries. All OSDs
    share one limit on asynchronous I/O."""

    def raised_limits(cloud: Cloud, host: str) -> set[str]:
        stages = (base.stage(cloud, vault), *deploy.stages(cloud, vault))
        found = [each for stage in stages for part in stage.parts if part.host == host for each in part.resources]
        counts = [each for each in found if isinstance(each, Sysctl) and not each.key.endswith("_us")]
        return {each.key for each in counts if int(each.value) > 1024}

    metal = as_provider(lab, "ssh")
    neighbours = {f"net.{version}.neigh.default.gc_thresh{step}" for version in ("ipv4", "ipv6") for step in (2, 3)}
    assert raised_limits(metal, "n1") == neighbours | {"fs.inotify.max_user_instances"}
    assert raised_limits(metal, "s1") == {"fs.aio-max-nr"}
    assert raised_limits(metal, "g1") == set()
    assert raised_limits(lab, "n1") == raised_limits(lab, "s1") == set(), "a lab shares these limits with its machine"


def test_unattended_upgrades_skip_the_clouds_packages(lab: Cloud, vault: Vault) -> None:
    """Debian's unattended upgrades start between 06:00 and 07:00 on every host."""
    metal = as_provider(lab, "ssh")
    blocked = {
        part.host: re.findall(r'^    "(.*)";$', each.content, re.MULTILINE)
        for part in base.stage(metal, vault).parts
        for each in part.resources
        if isinstance(each, File) and "Package-Blacklist {" in each.content
    }

    def upgraded(host: str, *packages: str) -> set[str]:
        """Matches as unattended-upgrade does."""
        return {package for package in packages if not any(re.match(name, package) for name in blocked[host])}

    common = ("mariadb-server", "erlang-base", "ceph-osd", "openvswitch-switch", "libssl3t64", "nova-compute-kvm")
    assert upgraded("c1", *common) == {"ceph-osd", "openvswitch-switch", "libssl3t64", "nova-compute-kvm"}
    assert upgraded("s1", *common) == {"mariadb-server", "openvswitch-switch", "libssl3t64", "nova-compute-kvm"}
    assert upgraded("g1", *common) == {"mariadb-server", "ceph-osd", "libssl3t64"}


def test_only_hosts_with_their_own_kernel_synchronize_their_clock(lab: Cloud, vault: Vault) -> None:
    cloud = replace(as_provider(lab, "ssh"), ntp=("ntp1.example.net", "10.0.0.1"))
    first, *others = cloud.hosts
    stage = base.stage(cloud.with_hosts([replace(first, container=True)]), vault)
    steps = [step for step in stage.steps if step.name == "synchronize the clock"]
    assert (
        [step.host for step in steps]
        == [each.host for each in stage.preflight_checks]
        == [host.name for host in others]
    )
    assert steps[0].run.argv[-3:] == ("apply", "ntp1.example.net", "10.0.0.1")
    assert Sysctl(key="kernel.panic", value="30") not in stage.parts[0].resources


def test_a_real_host_reboots_after_a_kernel_panic(lab: Cloud, vault: Vault) -> None:
    for provider, hosts in (("ssh", len(lab.hosts)), ("lab", 0)):
        parts = base.stage(as_provider(lab, provider), vault).parts
        assert sum(Sysctl(key="kernel.panic", value="30") in part.resources for part in parts) == hosts


def test_cloud_init_leaves_etc_hosts_alone(lab: Cloud, vault: Vault) -> None:
    for part in base.stage(replace(lab, provider="ssh"), vault).parts:
        # The last of Debian's own files there is 05_logging.cfg, so ours is read after it.
        files = {each.path: each.content for each in part.resources if isinstance(each, File)}
        assert files["/etc/cloud/cloud.cfg.d/99-fournines.cfg"] == "manage_etc_hosts: false\n"


def test_inspect_reports_health_facts_and_unreachable_hosts(
    lab: Cloud, monkeypatch: pytest.MonkeyPatch, make_host: Callable[[str], LocalHost]
) -> None:
    cloud = small(lab, monkeypatch, Store(), Other())
    fleet = {host.name: make_host(host.name) for host in lab.hosts}
    reachable_host = lab.hosts[1].name
    del fleet[lab.hosts[2].name]
    views = inspect(cloud, fleet)
    assert set(views) == {host.name for host in lab.hosts}
    assert not views[lab.hosts[2].name].reachable
    assert views[lab.hosts[2].name].why == "no such host in this cloud"
    view = views[reachable_host]
    assert view.reachable
    assert not view.healthy
    store, other = view.services["store"], view.services["other"]
    assert store.health is not None
    assert "refused" in store.health.seen
    assert store.facts == {"host": reachable_host, "size": 3}
    assert other.health is None
    assert other.facts is None
    assert other.problem == "no facts: Traceback"
    cut_off = [f"no interface has the address {at} of the network {net}" for net, at in lab.hosts[1].addresses.items()]
    assert list(view.host_problems)[: len(cut_off)] == cut_off, "this machine has none of the lab's addresses"


def test_inspect_times_out_on_a_hung_host(
    lab: Cloud, monkeypatch: pytest.MonkeyPatch, make_host: Callable[[str], LocalHost]
) -> None:
    class Hung(LocalHost):
        def argv(self, command: object) -> list[str]:
            return ["sleep", "60"]

    monkeypatch.setattr(inspect_module, "BOUND", 0.5)
    cloud = small(lab, monkeypatch, Store())
    fleet = {host.name: Hung(host.name, NOWHERE, NOWHERE) for host in lab.hosts}
    for view in inspect(cloud, fleet).values():
        assert (view.reachable, view.why) == (False, "no response within 0.5 s")


@pytest.mark.parametrize(("starved_after", "reached"), [(0, True), (600, False)])
def test_a_health_check_retries_at_normal_priority_only_if_starved(
    lab: Cloud,
    monkeypatch: pytest.MonkeyPatch,
    make_host: Callable[[str], LocalHost],
    starved_after: float,
    reached: bool,
) -> None:
    class Starved(LocalHost):
        def argv(self, command: object) -> list[str]:
            return ["false"]

    class Shared(LocalHost):
        def give_way_while(self, path: str, after: float) -> None:
            raise AssertionError("a health check must not change a host's CPU weight")

        def sparing(self) -> LocalHost:
            return Starved(self.name, NOWHERE, NOWHERE)

    monkeypatch.setattr(inspect_module, "_STARVED_S", starved_after)
    cloud, plain = small(lab, monkeypatch, Store()), make_host(lab.hosts[0].name)
    views = check_health(cloud, {plain.name: Shared(plain.name, plain.root, plain.doubles)}, [plain.name])
    assert {name: view.reachable for name, view in views.items()} == {plain.name: reached}


@pytest.mark.parametrize(
    ("broken", "attempts"),
    [("", "low c1 c2 c3"), ("c1", "low c1 low c2 c3"), ("c1 c2 c3", "low c1 low c2 low c3")],
)
def test_after_one_starved_health_check_the_rest_run_at_normal_priority(lab, monkeypatch, broken, attempts):
    class Shared(LocalHost):
        def give_way_while(self, path, after):
            raise AssertionError("a health check must not change a host's CPU weight")

        def sparing(self):
            return LocalHost("low", NOWHERE, NOWHERE)

    def view(cloud, host, fleet, thorough):
        made.append(name := fleet[host.name].name)
        return HostView(name not in ("low", *broken.split()), "", {})

    monkeypatch.setattr(inspect_module, "_STARVED_S", 0)
    monkeypatch.setattr(inspect_module, "_view", view)
    fleet = {name: Shared(name, NOWHERE, NOWHERE) for name in ("c1", "c2", "c3")}
    for _ in range(2):
        made = []
        views = check_health(lab, fleet, fleet)
        assert made == attempts.split()
        assert [name for name, each in views.items() if not each.healthy] == broken.split()


@pytest.mark.parametrize(("late", "named"), [(("c2", "s1"), "c2, s1"), (("c", "n", "s", "g"), "c1 and 9 more")])
def test_a_slow_inspection_names_the_pending_hosts(
    lab: Cloud, monkeypatch: pytest.MonkeyPatch, late: tuple[str, ...], named: str
) -> None:
    events: list[Event] = []
    reported = threading.Event()

    def view(cloud: Cloud, host: Host, *words: object, **more: object) -> HostView:
        assert not host.name.startswith(late) or reported.wait(60)
        return HostView(True, "", {})

    def observe(event: Event) -> None:
        events.append(event)
        if (event.kind, event.stage, event.text) == ("wait", "look", named):
            reported.set()

    monkeypatch.setattr(inspect_module, "_view", view)
    monkeypatch.setattr("fournines.deploy.transport.PROGRESS_EVERY_S", 0.01)
    assert len(inspect(lab, {}, observer=observe)) == len(lab.hosts)
    assert (events[-1].kind, events[-1].stage) == ("done", "look")
    events.clear()
    monkeypatch.setattr("fournines.deploy.transport.PROGRESS_EVERY_S", 600)
    inspect(lab, {}, observer=observe)
    assert events == [], "a fast inspection emits no events"


def test_a_host_may_have_all_roles(tmp_path: Path) -> None:
    """Many deployments start with three such hosts."""
    (tmp_path / "cloud.yaml").write_text(
        "name: three\n"
        "networks:\n"
        "  management: {cidr: 10.72.0.0/24, vip: 10.72.0.10}\n"
        "  tunnel: {cidr: 10.72.1.0/24}\n"
        "  external: {cidr: 10.72.3.0/24}\n"
        "hosts:\n"
        "  n[1-3]:\n"
        "    roles: [control, network, compute, storage]\n"
        '    networks: {management: "10.72.0.[11-13]", tunnel: "10.72.1.[11-13]", external: "10.72.3.[11-13]"}\n'
        "    disks: {a: {}}\n"
        "services: {heat: {}, masakari: {}}\n"
    )
    cloud = load(tmp_path / "cloud.yaml", catalogue())
    deployed = deploy.stages(cloud, Vault(tmp_path / "vault"))
    assert {part.host for stage in deployed for part in stage.parts} == {"n1", "n2", "n3"}
