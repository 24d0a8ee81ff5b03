"""Real apt and dpkg on one bare host: a power loss during an installation, and a failing maintainer script."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from bare_hosts import PROXY_PORT, BareHost, Rack
from running_lab import wait_until

from fournines.deploy.agent.packages import LOG
from fournines.deploy.transport import call
from fournines.errors import HostError
from fournines.hosts import run
from fournines.hosts.nspawn import Nspawn
from fournines.model.resources import Package

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

RACK = Rack("one-host", 79, (BareHost("h1", 11, ("management",)),))


@pytest.fixture
def host(lab_state):
    RACK.remove()
    try:
        RACK.install()
        host = Nspawn(RACK.machine("h1"))
        # There is no cloud file here, whose `site.proxy` would write this.
        proxy = f'Acquire::http::Proxy "http://{RACK.gateway}:{PROXY_PORT}";'
        run(host, ["sh", "-c", 'echo "$1" > /etc/apt/apt.conf.d/proxy', "sh", proxy])
        yield host
    finally:
        RACK.remove()


def install(host, *names):
    return call(host, {"op": "write", "resources": [Package(name=name).as_data() for name in names]}, timeout=600)


def test_an_installation_is_finished_after_a_power_loss(host):
    log = host.machine.folder / "upper" / LOG.lstrip("/")
    with ThreadPoolExecutor(1) as pool:
        interrupted = pool.submit(install, host, "polkitd", "memcached")

        def unpacking():
            assert not interrupted.done(), f"ended before the power loss: {interrupted.result()}"
            return log.exists() and log.read_text().count("Unpacking ") > 2

        wait_until(unpacking, "dpkg to unpack", 600)
        host.power_off()
        assert isinstance(interrupted.exception(), HostError)
    host.power_on()
    assert run(host, ["dpkg", "--audit"]) != ""
    install(host, "polkitd", "memcached")
    assert run(host, ["dpkg", "--audit"]) == ""
    assert run(host, ["systemctl", "show", "--value", "--property=ActiveState", "memcached"]) == "inactive\n"
    assert "org.freedesktop.systemd1.manage-units" in run(host, ["pkaction"]), "polkit is on the system bus"


def test_a_failing_maintainer_script_is_quoted_and_the_next_run_succeeds(host):
    run(host, ["mkdir", "/etc/passwd.lock"])
    with pytest.raises(HostError) as caught:
        install(host, "memcached")
    assert caught.value.code == "APT-INSTALL-FAILED"
    assert "package memcached" in caught.value.message
    assert "/etc/passwd" in caught.value.message
    assert LOG in caught.value.remedy
    run(host, ["rmdir", "/etc/passwd.lock"])
    assert "memcached" in install(host, "memcached")["versions"]
