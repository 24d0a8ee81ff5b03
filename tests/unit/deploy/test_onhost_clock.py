"""The clock step passes only with a synchronized clock, and configures whichever NTP client the host has."""

from pathlib import Path

import pytest

from fournines.deploy.onhost import clock
from fournines.errors import SpecError
from fournines.model import load
from fournines.services import catalogue

SERVERS = ["ntp1.example.net", "10.0.0.1"]


class Host:
    def __init__(self):
        self.packages = ["installed bash ", "config-files ntpsec time-daemon"]
        self.synchronized, self.active, self.commands = "no", "active", []

    def output_of(self, *argv):
        return {"dpkg-query": "\n".join(self.packages), "timedatectl": self.synchronized, "systemctl": self.active}[
            argv[0]
        ]

    def run(self, *argv):
        self.commands.append(" ".join(argv))
        if argv[0] == "apt-get":
            self.install(argv[-1])

    def install(self, name):
        self.packages.append(f"installed {name} time-daemon")


@pytest.fixture
def host(tmp_path, monkeypatch):
    made = Host()
    monkeypatch.setattr(clock, "output_of", made.output_of)
    monkeypatch.setattr(clock, "run", made.run)
    monkeypatch.setattr(clock, "FILES", {name: tmp_path / name / "file" for name in clock.FILES})
    monkeypatch.setattr(clock, "PENDING", tmp_path / "pending")
    return made


def test_an_installed_client_is_not_enough(host):
    assert (clock.check([])[0], clock.obstacle([])[0]) == (False, False)
    clock.apply([])
    assert clock.client() == "systemd-timesyncd"
    assert (clock.check([])[0], clock.obstacle([])[0]) == (False, True)
    host.active = "inactive"
    assert not clock.obstacle([])[0], "apply starts it"
    host.synchronized = "yes"
    assert clock.check([])[0]


@pytest.mark.parametrize(
    ("name", "content", "command"),
    [
        ("chrony", "server ntp1.example.net iburst prefer\nserver 10.0.0.1 iburst prefer\n", "chronyc reload sources"),
        (
            "systemd-timesyncd",
            "[Time]\nNTP=\nNTP=ntp1.example.net 10.0.0.1\n",
            "systemctl restart systemd-timesyncd.service",
        ),
    ],
)
def test_servers_are_configured_and_removed(host, name, content, command):
    host.install(name)
    assert not clock.obstacle(SERVERS)[0], "the new servers may answer"
    host.synchronized = "yes"
    assert not clock.check(SERVERS)[0]
    clock.apply(SERVERS)
    assert (clock.FILES[name].read_text(), host.commands[0]) == (content, command)
    assert clock.check(SERVERS)[0]
    clock.PENDING.touch()
    assert not clock.check(SERVERS)[0], "killed before the client read it"
    clock.apply([])
    assert not clock.FILES[name].exists()
    assert clock.check([])[0]


def test_another_client_is_left_alone(host):
    host.install("ntpsec")
    host.synchronized = "yes"
    assert clock.check([])[0]
    assert (clock.obstacle(SERVERS)[0], clock.apply(SERVERS)[0], host.commands) == (True, False, [])


@pytest.mark.parametrize("servers", ['["a b"]', '["a\\nb"]', "[-x]", "[a, a]", '["ntp://a"]'])
def test_servers_in_the_cloud_file(servers, tmp_path):
    example = Path(__file__).parents[3] / "clouds/metal-example.yaml"
    assert load(example, catalogue()).ntp == ("ntp1.example.net", "ntp2.example.net")
    (tmp_path / "cloud.yaml").write_text(example.read_text().replace("[ntp1.example.net, ntp2.example.net]", servers))
    with pytest.raises(SpecError, match=r"site\.ntp"):
        load(tmp_path / "cloud.yaml", catalogue())
