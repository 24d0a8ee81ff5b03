"""The checks of external servers, and the clients' settings, against a real MariaDB and RabbitMQ. Needs no lab."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Generator
from pathlib import Path

import external_servers
import pytest
from external_servers import Servers
from image_sandbox import default_image, sandbox
from running_lab import REPOSITORY, with_services, write_edited

from fournines.model import Cloud, load
from fournines.services import catalogue
from fournines.services.openstack.common import database, oslo
from fournines.services.render import ini
from fournines.state import Vault

pytestmark = pytest.mark.lab
ADDRESS = "10.75.9.1"
Configure = Callable[..., Cloud]


@pytest.fixture(scope="module")
def servers(lab_state: None, tmp_path_factory: pytest.TempPathFactory) -> Generator[Servers]:
    folder = tmp_path_factory.mktemp("servers")
    with sandbox(folder / "sandbox", default_image(), ADDRESS) as box:
        box.run("ip", "address", "add", "10.75.9.2/32", "dev", "lo")
        yield external_servers.start(box, folder / "secrets", ADDRESS)


@pytest.fixture
def vault(servers: Servers, tmp_path: Path) -> Vault:
    """Of a new cloud, on an empty server."""
    servers.sql("DROP DATABASE IF EXISTS fournines; DROP DATABASE IF EXISTS horizon; DROP USER IF EXISTS horizon")
    servers.box.path("/var/lib/fournines/external-database").unlink(missing_ok=True)
    return Vault(tmp_path / "vault")


@pytest.fixture
def configure(servers: Servers, vault: Vault, tmp_path: Path) -> Configure:
    """Makes the sandbox a controller of a cloud with these replacements in its file."""

    def configured(*changes: tuple[str, str]) -> Cloud:
        text = with_services((REPOSITORY / "clouds/lab.yaml").read_text(), servers.services)
        cloud = load(write_edited(text, tmp_path / "cloud.yaml", *changes), catalogue())
        for name in ("galera", "rabbitmq"):
            servers.box.install(catalogue()[name].client_resources(cloud, cloud.hosts[0], vault))
        return cloud

    return configured


def obstacles(servers: Servers, cloud: Cloud, vault: Vault, service: str, advisory: bool = False) -> list[str]:
    own = [each for each in catalogue()[service].preflight_checks(cloud, vault) if each.host == "c1"]
    results = [servers.box.check(each.found) for each in own if each.advisory == advisory]
    assert not any(each.stderr for each in results), results
    return [line for each in results if each.returncode == 0 for line in each.stdout.splitlines()]


def healthy(servers: Servers, cloud: Cloud, service: str, host: str = "c1") -> bool:
    check = catalogue()[service].health(cloud, cloud.host(host))
    assert check
    return servers.box.check(check).returncode == 0


def claim(servers: Servers, cloud: Cloud, vault: Vault) -> None:
    step = next(iter(catalogue()["galera"].steps(cloud, vault)))
    assert [servers.box.check(each).returncode for each in (step.done, step.run, step.done)] == [1, 0, 0]


def test_the_suggested_grants_suffice_for_all_clients(servers: Servers, vault: Vault, configure: Configure) -> None:
    servers.sql("REVOKE ALL PRIVILEGES, GRANT OPTION FROM dba")
    cloud = configure()
    (problem,) = obstacles(servers, cloud, vault, "galera")
    servers.sql(problem[problem.index("GRANT ") :])
    assert obstacles(servers, cloud, vault, "galera") == []
    assert healthy(servers, cloud, "galera")
    claim(servers, cloud, vault)
    horizon = database.Database(service="horizon", schemas=("horizon",), package="", conf=None, migrate="")
    assert servers.box.check(database.create(cloud, vault, horizon).run).returncode == 0
    assert "horizon" in servers.box.run("mariadb-dump", "--single-transaction", "horizon")

    query = "SELECT @@innodb_snapshot_isolation, @@idle_write_transaction_timeout"
    alchemy = f"import sqlalchemy; print(*sqlalchemy.create_engine(input()).connect().exec_driver_sql({query!r}).one())"
    assert servers.box.run("python3", "-c", alchemy, stdin=database.url(cloud, vault, "horizon")) == "0 30\n"
    django = (
        "import json, MySQLdb; cursor = MySQLdb.connect(**json.loads(input())).cursor();"
        f" cursor.execute({query!r}); print(*cursor.fetchone())"
    )
    login = {"user": "horizon", "passwd": vault.password("database horizon"), **database.django_options(cloud)}
    login |= {key.lower(): value for key, value in database.django_server(cloud).items()}
    assert (
        servers.box.run("runuser", "-u", "nobody", "--", "python3", "-c", django, stdin=json.dumps(login)) == "0 30\n"
    )


@pytest.mark.parametrize(("name", "bad", "good"), [("read_only", 1, 0), ("max_connections", 151, 1000)])
def test_server_settings(servers: Servers, vault: Vault, configure: Configure, name: str, bad: int, good: int) -> None:
    cloud = configure()
    servers.sql(f"SET GLOBAL {name} = {bad}")
    try:
        (problem,) = obstacles(servers, cloud, vault, "galera")
        assert healthy(servers, cloud, "galera") == (name != "read_only")
    finally:
        servers.sql(f"SET GLOBAL {name} = {good}")
    assert name in problem


def test_only_this_clouds_data_is_used(servers: Servers, vault: Vault, configure: Configure, tmp_path: Path) -> None:
    cloud = configure()
    servers.sql("CREATE USER horizon")
    (foreign,) = obstacles(servers, cloud, vault, "galera")
    assert "horizon" in foreign
    servers.sql("DROP USER horizon")
    claim(servers, cloud, vault)
    assert obstacles(servers, cloud, vault, "galera") == []
    assert len(obstacles(servers, cloud, Vault(tmp_path / "other"), "galera")) == 1
    servers.sql("DROP DATABASE fournines")
    assert len(obstacles(servers, cloud, vault, "galera")) == 1


@pytest.mark.parametrize("service", ["galera", "rabbitmq"])
@pytest.mark.parametrize("wrong", ["ca.pem", "password"])
def test_wrong_files(
    servers: Servers, vault: Vault, configure: Configure, tmp_path: Path, service: str, wrong: str
) -> None:
    (tmp_path / wrong).write_text(vault.ca() if wrong == "ca.pem" else "wrong")
    cloud = configure((str(servers.folder / wrong), str(tmp_path / wrong)))
    (problem,) = obstacles(servers, cloud, vault, service)
    assert re.search("CERTIFICATE_VERIFY_FAILED" if wrong == "ca.pem" else "1045|password_file", problem)
    assert not healthy(servers, cloud, service)


@pytest.mark.parametrize(("vhost", "remedy"), [("missing", "add_vhost"), ("restricted", "set_permissions")])
def test_virtual_hosts(servers: Servers, vault: Vault, configure: Configure, vhost: str, remedy: str) -> None:
    (problem,) = obstacles(servers, configure(("vhost: cloud", f"vhost: {vhost}")), vault, "rabbitmq")
    assert f"rabbitmqctl {remedy}" in problem


_CALL = """
import oslo_messaging as messaging
from oslo_config.cfg import CONF
CONF(["--config-file", "/srv/client.conf"])
transport, target = messaging.get_rpc_transport(CONF), messaging.Target(topic="test", server="here")
echo = type("Echo", (), {"echo": lambda self, context, text: text})()
messaging.get_rpc_server(transport, target, [echo], executor="threading").start()
print(messaging.get_rpc_client(transport, target, retry=2).call({}, "echo", text="hello"), flush=True)
__import__("os")._exit(0)
"""


@pytest.mark.parametrize(("vhost", "down"), [("cloud", ""), ("/", "10.75.9.2, ")])
def test_rpc_works_while_one_broker_does(
    servers: Servers, vault: Vault, configure: Configure, vhost: str, down: str
) -> None:
    cloud = configure(("vhost: cloud", f"vhost: {vhost}"), ("addresses: [", f"addresses: [{down}"))
    assert obstacles(servers, cloud, vault, "rabbitmq") == []
    assert len(obstacles(servers, cloud, vault, "rabbitmq", advisory=True)) == bool(down)
    assert healthy(servers, cloud, "rabbitmq")
    assert healthy(servers, cloud, "rabbitmq", "g1")
    sections = {"DEFAULT": {"transport_url": oslo.transport_url(cloud, vault, "nova")}, **oslo.messaging(cloud)}
    servers.box.write("/srv/client.conf", ini({**sections, "oslo_concurrency": {"lock_path": "/srv"}}))
    own_shm = 'mount -t tmpfs tmpfs /dev/shm; exec setsid -w timeout 60 python3 -c "$1"'
    assert servers.box.run("sh", "-ec", own_shm, "sh", _CALL) == "hello\n"
