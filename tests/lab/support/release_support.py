"""A cloud on bare hosts that can take Placement, Cinder and Nova from Debian's next suite."""

from contextlib import contextmanager

from growing_site import declare, installed, rack
from running_lab import status_lines, write_edited
from shared_install import shared_install

SERVICES = ["placement", "cinder", "nova"]


@contextmanager
def built(request, hosts, copies, *edits):
    """`copies`: see `shared_install`. `edits`: (old, new) in the cloud file."""
    with installed(hosts, request.config.getoption("--keep")) as site:
        if not site.file.exists():
            declare(site, hosts)
            write_edited(site.file.read_text(), site.file, *edits)
            with shared_install(rack(hosts), copies):
                site.nines("up", timeout=2400)
        yield site


def declare_release(site, hosts):
    # A mirror may hold an old snapshot of a suite that is still in development.
    for host in hosts:
        site.on(host, "tee", "/etc/apt/apt.conf.d/99snapshot", stdin='Acquire::Check-Valid-Until "false";\n')
    release = f"site:\n  openstack: {{suite: forky, services: [{', '.join(SERVICES)}]}}\n"
    write_edited(site.file.read_text(), site.file, ("site:\n", release))


def major(site, host, project):
    return int(site.on(host, "dpkg-query", "-Wf", "${source:Upstream-Version}", f"python3-{project}").split(".")[0])


def service_versions(site, host):
    """Those of Nova's services in the host's cell."""
    return {*site.on(host, "mariadb", "-NBe", "SELECT version FROM nova.services WHERE NOT deleted").split()}


def assert_nothing_is_left(site):
    assert status_lines(site.wait_healthy(), "UPGRADE-UNFINISHED") == []
    assert site.json("upgrade")["upgraded"] == []
    assert site.json("plan")["empty"]
