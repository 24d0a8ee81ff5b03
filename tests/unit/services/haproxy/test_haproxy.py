"""The API load balancer's configuration."""

from __future__ import annotations

import re
from dataclasses import replace

from edited_cloud import edited

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue, services_in
from fournines.state import Vault


def configuration(cloud: Cloud, vault: Vault) -> str:
    found = catalogue()["haproxy"].resources(cloud, cloud.services["haproxy"].hosts[0], vault)
    return next(each.content for each in found if isinstance(each, File) and each.path.endswith("haproxy.cfg"))


def test_two_saturated_apis_do_not_exhaust_the_global_limit(cloud: Cloud, vault: Vault) -> None:
    """At the global `maxconn`, HAProxy accepts no connection, not even Pacemaker's health check."""
    text = configuration(cloud, vault)
    total, per_api = (int(number) for number in re.findall(r"^    maxconn (\d+)$", text, re.MULTILINE))
    assert text.index("\ndefaults\n") < text.index(f"    maxconn {per_api}\n")
    assert total > 2 * per_api
    limits = re.findall(r"reject if { sc0_conn_cur gt (\d+) } \|\| { sc1_conn_cur gt (\d+) }$", text, re.MULTILINE)
    assert len(limits) == len(cloud.endpoints)
    ((client_per_api, client_total),) = set(limits)
    assert int(client_per_api) < per_api, "one client cannot saturate an API"
    assert int(client_per_api) < int(client_total) < total
    # The open file limit of a lab on a machine that does not allow raising it.
    assert 2 * total + 100 < 20_000


def test_every_health_check_follows_the_interval(vault: Vault) -> None:
    text = configuration(edited("timers.api_check_interval=20"), vault)
    assert {*re.findall(r"default-server inter (\d+)ms", text)} == {"5000", "20000", "100000"}


def test_slow_request_holds_no_api_thread(cloud: Cloud, vault: Vault) -> None:
    """Except for uploads and consoles, which are long-lived and authenticated first."""
    text = configuration(cloud, vault)
    buffered = {each.split("\n")[0] for each in text.split("\nlisten ") if "    option http-buffer-request\n" in each}
    assert buffered >= {"keystone", "nova", "neutron", "cinder", "heat", "horizon"}
    assert not buffered & {"glance", "radosgw", "nova-novncproxy"}
    identity = text.split("\nlisten keystone\n")[1].split("\nlisten ")[0]
    assert " deny_status 413 " in identity, "a request larger than the buffer would be forwarded incomplete"


def test_slow_uploads_leave_threads_to_short_requests(cloud: Cloud, vault: Vault) -> None:
    """Otherwise as many uploads as Glance has threads would block all image requests, and so all new guests."""
    text = configuration(cloud, vault)
    short, lasting = (
        {int(number) for number in re.findall(r" maxconn (\d+)$", text.split(f"\n{begin}\n")[1].split("\n\n")[0], re.M)}
        for begin in ("listen glance", "backend glance-lasting")
    )
    threads = catalogue()["glance"].capacity(cloud, "glance")
    assert threads
    assert len(short) == len(lasting) == 1
    assert sum(short | lasting) < threads, "one thread stays free for the health check"
    uploads = text.split("\nbackend glance-lasting\n")[1].split("\n\n")[0]
    assert "    timeout queue 300s\n" in uploads, "an upload may queue for longer than the default 10 s"


def test_every_server_has_a_connection_limit(cloud: Cloud, vault: Vault) -> None:
    """Nova's console proxy would otherwise fork for each connection until memory runs out."""
    servers = re.findall(r"^    server (?!own).*$", configuration(cloud, vault), re.MULTILINE)
    assert [line for line in servers if " maxconn " not in line] == []


def test_image_requests_are_hashed_only_if_controllers_store_images(cloud: Cloud, vault: Vault) -> None:
    def balance(of: Cloud) -> set[str]:
        sections = re.split(r"\n\n", configuration(of, vault))
        glance = [each for each in sections if re.search(r"^(listen|backend) glance", each, re.MULTILINE)]
        return {how for each in glance for how in re.findall(r"balance (.*)", each)}

    without_ceph = replace(cloud, services={name: each for name, each in cloud.services.items() if "ceph" not in name})
    assert balance(cloud) == {"leastconn"}
    assert balance(without_ceph) == {"uri depth 3"}


def test_failed_logins_are_limited_at_keystone_and_horizon(cloud: Cloud, vault: Vault) -> None:
    def with_options(**options: object) -> str:
        placement = replace(cloud.services["haproxy"], options=options)
        changed = replace(cloud, services={**cloud.services, "haproxy": placement})
        resources = services_in(changed)["haproxy"].resources(changed, placement.hosts[0], vault)
        return next(each.content for each in resources if isinstance(each, File) and each.path.endswith("haproxy.cfg"))

    text = with_options(login_failures_per_minute=7, login_limit_exempt=["2001:db8::/48"])
    limited = {each.split("\n")[0]: each for each in text.split("\nlisten ") if "{ sc2_gpc0_rate ge 7 }" in each}
    assert limited.keys() == {"keystone", "horizon"}
    exempt = f"!{{ src {cloud.networks['management'].cidr} 2001:db8::/48 }}"
    assert all(exempt in each for each in limited.values())
    assert "sc2" not in with_options(login_failures_per_minute=0)
