"""Options that an OpenStack service would silently ignore are refused, before anything is written."""

from __future__ import annotations

import json
import os
from collections.abc import Callable

import pytest
from deploy_support import LocalHost, execute_doubles

from fournines.deploy.agent import oslo, programs
from fournines.deploy.agent.machine import Refusal
from fournines.deploy.agent.programs import Result
from fournines.errors import HostError
from fournines.hosts.onhost import oslo_schema
from fournines.model.resources import File, Package

CONF = "/etc/nova/nova.conf"
KNOWN = {
    "namespaces": {
        "nova.conf": {
            "DEFAULT": ["my_ip", "my-ip"],
            "placement": ["auth_type", "auth-type", "region_name"],
            "backend_defaults": ["volume_driver"],
        },
        "oslo.messaging": {"oslo_messaging_rabbit": ["rabbit_quorum_queue", "ssl"], "DEFAULT": ["transport_url"]},
    },
    "auth": {"password": ["auth_url", "username"]},
    "broken": {"bad.tests": "ModuleNotFoundError: No module named 'tempest'"},
}


def nova(content: str, *oslo: str, groups: tuple[tuple[str, str], ...] = ()) -> File:
    namespaces = oslo or ("nova.conf", "oslo.messaging")
    return File(path=CONF, content=content, oslo=namespaces, oslo_groups=groups, secret=True)


@pytest.fixture
def nova_host(inside: LocalHost) -> LocalHost:
    """A host with Nova installed and its option schema cached."""
    inside.put(f"{oslo_schema.LIBRARIES}/nova-31.0.0.egg-info/entry_points.txt", "")
    made_of = oslo_schema.distributions(str(inside.path(oslo_schema.LIBRARIES)))
    inside.put(oslo.CACHE, json.dumps({"made_of": made_of, **KNOWN}))
    return inside


GOOD = """\
# [nonsense]
[DEFAULT]
my_ip = 10.0.0.1
transport_url = rabbit://nova:hunter2@c1,
   nova:hunter2@c2

[oslo_messaging_rabbit]
ssl: true
rabbit_quorum_queue=true
[placement]
auth_type = password
auth_url = https://x:5000/v3
username = placement
"""


def test_known_options_are_written(nova_host: LocalHost) -> None:
    assert nova_host.look(nova(GOOD))
    nova_host.write(nova(GOOD))
    assert nova_host.look(nova(GOOD)) == []
    backend = "[DEFAULT]\nmy-ip = 1\n[ceph-1]\nvolume_driver = x\n"
    assert nova_host.look(nova(backend, groups=(("ceph-1", "backend_defaults"),)))


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (
            ("rabbit_quorum_queue=", "rabbit_quorum_queues="),
            f"[oslo_messaging_rabbit] rabbit_quorum_queues in {CONF} is not an option of nova; "
            "did you mean rabbit_quorum_queue?",
        ),
        (
            ("ssl:", "my_ip:"),
            f"[oslo_messaging_rabbit] my_ip in {CONF} is not an option of nova; it belongs in [DEFAULT]",
        ),
        (
            ("[placement]", "[placment]"),
            f"[placment] auth_url in {CONF} is not an option of nova; "
            "there is no such section, did you mean [placement]?",
        ),
        # oslo-config-validator accepts these, since it does not know the options of auth plugins.
        (("username", "user"), f"[placement] user in {CONF} is not an option of nova; did you mean username?"),
        (("auth_type = password\n", ""), f"[placement] auth_url in {CONF} is not an option of nova"),
        (("= password", "= pasword"), f"[placement] auth_type in {CONF}: no such plugin: pasword"),
    ],
)
def test_an_unknown_option_is_refused_with_the_nearest_known_one(
    nova_host: LocalHost, change: tuple[str, str], expected: str
) -> None:
    wrong = nova(GOOD.replace(*change))
    assert wrong.content != GOOD
    for act in (nova_host.look, nova_host.write):
        with pytest.raises(Refusal) as caught:
            act(wrong)
        assert caught.value.code == "OSLO-OPTION-UNKNOWN"
        assert expected in str(caught.value)
        assert "hunter2" not in str(caught.value)
        assert caught.value.remedy
    assert not nova_host.path(CONF).exists()


def test_all_unknown_options_are_reported_together(nova_host: LocalHost) -> None:
    other = File(path="/etc/nova/other.conf", content="[DEFAULT]\nmy_ipp = 1\n", oslo=("nova.conf",))
    with pytest.raises(Refusal) as caught:
        nova_host.look(nova("[DEFAULT]\na_b_c = 1\nd_e_f = 2\n"), other)
    assert [line.split()[1] for line in str(caught.value).splitlines()[1:]] == ["a_b_c", "d_e_f", "my_ipp"]
    with pytest.raises(Refusal, match=r"\n  and 5 more$"):
        nova_host.look(nova("[DEFAULT]\n" + "".join(f"x_{number} = 1\n" for number in range(25))))


def test_a_file_without_namespaces_is_not_validated(nova_host: LocalHost) -> None:
    assert nova_host.look(File(path="/etc/my.cnf", content="[anything]\ngoes = 1\n"))


def test_a_namespace_that_no_package_has_is_refused_but_only_once_all_are_installed(
    nova_host: LocalHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(programs, "execute", fake_execute([]))
    wrong = nova("[x]\ny = 1\n", "novva.conf")
    assert nova_host.look(Package(name="nova-api"), wrong), "not validated while packages are missing"
    with pytest.raises(Refusal, match=rf"^{CONF}: .*novva\.conf: no installed package") as caught:
        nova_host.look(wrong)
    assert caught.value.code == "OSLO-SCHEMA-MISSING"
    with pytest.raises(Refusal, match=r"bad\.tests: ModuleNotFoundError") as caught:
        nova_host.look(nova("", "bad.tests"))
    assert caught.value.code == "OSLO-SCHEMA-MISSING"


def test_after_packages_were_installed_the_check_comes_before_any_file(
    nova_host: LocalHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    nova_host.put("/index", "")
    nova_host.path(oslo.CACHE).unlink()
    queries: list[list[str]] = []
    monkeypatch.setattr(programs, "execute", fake_execute(queries))
    wanted = (Package(name="nova-api"), nova("[DEFAULT]\nmy_ipp = 1\n", "nova.conf"))
    assert len(nova_host.look(*wanted)) == 2
    assert queries == [], "no query while packages are missing"
    with pytest.raises(Refusal, match="did you mean my_ip"):
        nova_host.write(*wanted)
    assert "apt-get install nova-api" in nova_host.calls()
    assert not nova_host.path(CONF).exists()


def test_the_schema_is_cached_until_packages_change(nova_host: LocalHost, monkeypatch: pytest.MonkeyPatch) -> None:
    queries: list[list[str]] = []
    monkeypatch.setattr(programs, "execute", fake_execute(queries))
    nova_host.path(oslo.CACHE).unlink()
    for _ in range(2):
        nova_host.look(nova("[DEFAULT]\nmy_ip = 1\n", "nova.conf"))
    assert queries == [["nova.conf"]]
    for _ in range(2):
        nova_host.look(nova(GOOD))
    assert queries == [["nova.conf"], ["oslo.messaging"]], "only the namespace that is not cached"
    # dpkg renames files into the folder on every upgrade, whichever part of the version changed.
    entry = nova_host.path(f"{oslo_schema.LIBRARIES}/nova-31.0.0.egg-info/entry_points.txt")
    entry.with_name("new").write_text("")
    entry.with_name("new").rename(entry)
    for _ in range(2):
        nova_host.look(nova(GOOD))
    assert queries[2:] == [["nova.conf", "oslo.messaging"]]


def fake_execute(queries: list[list[str]]) -> Callable[..., Result]:
    """The doubles, plus a python3 that returns the `KNOWN` schema and records each query."""

    def execute(argv: list[str], stdin: str = "", timeout: float = 60.0, log=None) -> Result:
        if argv[0] != "python3":
            return execute_doubles(argv, stdin, timeout, log)
        assert argv[1:3] == ["-IB", "-c"]
        assert "oslo.config.opts" in argv[3], "the program's own source"
        queries.append(argv[4:])
        found = {name: groups for name, groups in KNOWN["namespaces"].items() if name in argv[4:]}
        made_of = oslo_schema.distributions(os.environ["NINES_ROOT"] + oslo_schema.LIBRARIES)
        return Result(0, json.dumps({**KNOWN, "namespaces": found, "made_of": made_of}), "")

    return execute


def test_the_program_runs_from_the_source_that_was_sent(host: LocalHost) -> None:
    """Uses a real agent and this machine's python3, which has no OpenStack."""
    host.put(f"{oslo_schema.LIBRARIES}/nova-31.0.0.egg-info/entry_points.txt", "")
    with pytest.raises(HostError, match=r"nova\.conf, oslo\.messaging: no installed") as caught:
        host.ask("look", resources=[nova(GOOD).as_data()], checks={}, limit=10)
    assert caught.value.code == "OSLO-SCHEMA-MISSING"
