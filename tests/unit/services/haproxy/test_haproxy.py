"""The API's load balancer."""

from __future__ import annotations

import re
from dataclasses import replace

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


def configuration(cloud: Cloud, vault: Vault) -> str:
    found = catalogue()["haproxy"].resources(cloud, cloud.services["haproxy"].hosts[0], vault)
    return next(each.content for each in found if isinstance(each, File) and each.path.endswith("haproxy.cfg"))


def test_clients_of_two_apis_do_not_keep_others_out(cloud: Cloud, vault: Vault) -> None:
    """At the process's own limit it accepts nobody, Pacemaker's check neither."""
    text = configuration(cloud, vault)
    whole, each_api = (int(number) for number in re.findall(r"^    maxconn (\d+)$", text, re.MULTILINE))
    assert text.index("\ndefaults\n") < text.index(f"    maxconn {each_api}\n")
    assert whole > 2 * each_api
    limits = re.findall(r"reject if { sc0_conn_cur gt (\d+) } \|\| { sc1_conn_cur gt (\d+) }$", text, re.MULTILINE)
    assert len(limits) == len(cloud.endpoints)
    ((of_one, of_all),) = set(limits)
    assert int(of_one) < each_api, "nor does one client that API's others"
    assert int(of_one) < int(of_all) < whole
    # Of a lab on a machine that lets nobody raise the limit.
    assert 2 * whole + 100 < 20_000


def test_a_client_that_sends_its_request_slowly_holds_no_thread_of_an_api(cloud: Cloud, vault: Vault) -> None:
    """Uploads and consoles aside, which last, and whose servers ask first who it is."""
    text = configuration(cloud, vault)
    buffered = {each.split("\n")[0] for each in text.split("\nlisten ") if "    option http-buffer-request\n" in each}
    assert buffered >= {"keystone", "nova", "neutron", "cinder", "heat", "horizon"}
    assert not buffered & {"glance", "radosgw", "nova-novncproxy"}
    identity = text.split("\nlisten keystone\n")[1].split("\nlisten ")[0]
    assert " deny_status 413 " in identity, "what has no room in the buffer would go on before it is whole"


def test_slow_uploads_leave_threads_to_short_requests(cloud: Cloud, vault: Vault) -> None:
    """As many uploads as there were threads kept everybody from Glance, and so from new guests."""
    text = configuration(cloud, vault)
    short, lasting = (
        {int(number) for number in re.findall(r" maxconn (\d+)$", text.split(f"\n{begin}\n")[1].split("\n\n")[0], re.M)}
        for begin in ("listen glance", "backend glance-lasting")
    )
    threads = catalogue()["glance"].capacity(cloud, "glance")
    assert threads
    assert len(short) == len(lasting) == 1
    assert sum(short | lasting) < threads, "one is free for the check"
    uploads = text.split("\nbackend glance-lasting\n")[1].split("\n\n")[0]
    assert "    timeout queue 300s\n" in uploads, "one that could begin after 13 s had been refused after 10"


def test_every_api_is_given_no_more_than_it_can_serve(cloud: Cloud, vault: Vault) -> None:
    """Nova's console proxy would fork for each connection until there is no memory."""
    servers = re.findall(r"^    server (?!own).*$", configuration(cloud, vault), re.MULTILINE)
    assert [line for line in servers if " maxconn " not in line] == []


def test_images_are_hashed_only_where_a_controller_keeps_or_stages_them(cloud: Cloud, vault: Vault) -> None:
    def balance(of: Cloud) -> set[str]:
        sections = re.split(r"\n\n", configuration(of, vault))
        glance = [each for each in sections if re.search(r"^(listen|backend) glance", each, re.MULTILINE)]
        return {how for each in glance for how in re.findall(r"balance (.*)", each)}

    staging = replace(cloud.services["glance"], options={"import_methods": ["glance-direct"]})
    without_ceph = replace(cloud, services={name: each for name, each in cloud.services.items() if "ceph" not in name})
    assert balance(cloud) == {"leastconn"}
    assert balance(replace(cloud, services={**cloud.services, "glance": staging})) == {"uri depth 3"}
    assert balance(without_ceph) == {"uri depth 3"}
