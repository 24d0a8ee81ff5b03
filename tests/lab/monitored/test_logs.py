"""One search for a request, a dead host's lines, and the audit trail."""

import secrets

import pytest
import requests
from receivers import ADDRESS, Syslog, serving
from running_lab import wait_until

from fournines.model.names import DEMO

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1200)]

INSTANCES = "/var/lib/nova/instances"


@pytest.fixture
def lab(built_lab):
    return built_lab


def events(lab, *search):
    found = []
    wait_until(lambda: found.extend(lab.json("logs", "--audit", *search)["events"]) or found, f"an event for {search}")
    return found


def test_one_search_explains_a_failed_boot_and_the_trail_says_who_deleted_it(lab, sdk):
    server = {"name": "doomed", "imageRef": sdk.get_image(DEMO).id, "flavorRef": sdk.get_flavor(DEMO).id}
    server |= {"networks": "none", "availability_zone": ":g1"}
    lab.on("g1", "chmod", "u-w", INSTANCES)
    try:
        response = sdk.compute.post("/servers", json={"server": server}, microversion="2.37", raise_exc=True)
        uuid, request = response.json()["server"]["id"], response.headers["x-openstack-request-id"]
        wait_until(lambda: sdk.compute.get_server(uuid).status == "ERROR", "the boot to fail", 180, 2)
    finally:
        lab.on("g1", "chmod", "u+w", INSTANCES)
    sdk.delete_server(uuid, wait=True)
    print(text := lab.nines("logs", "--request", request).stdout)
    for part in (
        " nova-api: ",
        " placement-api: ",
        " g1 nova-compute: ",
        "in _build_and_run_instance",
        "Permission denied",
    ):
        assert part in text
    print(lab.nines("logs", "--audit", "--resource", uuid).stdout)
    own = [each for each in events(lab, "--resource", uuid) if each["target"]["name"] == "nova"]
    seen = [(it["action"], it["initiator"]["name"], it["initiator"]["host"]["address"], it["outcome"]) for it in own]
    assert seen == [(action, "admin", ADDRESS, "success") for action in ("create", "delete")]


def test_every_api_and_operator_is_in_the_trail(lab):
    lab.nines("verify", timeout=900)
    changes = events(lab, "--grep", '"action":"(create|delete|update|configure)', "--since", "15m")
    named = {each["target"]["name"] for each in changes if each["initiator"]["id"] != "unknown"}
    assert named >= {"keystone", "glance", "nova", "neutron", "cinder", "placement", "barbican", "radosgw", "nines"}


def test_logins_are_in_the_trail_and_no_secret_is_in_any_log(lab, sdk):
    user, secret, ca = secrets.token_hex(8), secrets.token_hex(16), str(lab.state.vault().ca_file)
    password = {"user": {"name": user, "domain": {"id": "default"}, "password": secret}}
    login = {"auth": {"identity": {"methods": ["password"], "password": password}}}
    requests.post(f"{lab.cloud.url('keystone')}/auth/tokens", json=login, verify=ca, headers={"X-Forwarded-For": "x"})
    requests.get(f"{lab.cloud.url('nova-novncproxy')}?path=%3Ftoken%3D{secret}", verify=ca).raise_for_status()
    upgrade = {
        "Upgrade": "websocket",
        "Connection": "Upgrade",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": "A" * 22 + "==",
    }
    requests.get(
        f"https://{lab.cloud.vip}:6080/?token={secret}", verify=ca, headers=upgrade, stream=True, timeout=60
    ).close()
    s3 = lab.cloud.url("radosgw").partition("/swift")[0]
    requests.put(f"{s3}/bucket/a%22b?AWSAccessKeyId={user}&Signature={secret}&Expires=9999999999", verify=ca)
    wait_until(lambda: len(events(lab, "--grep", user)) == 2, "both events")
    seen = [(it["action"], it["outcome"], it["initiator"]["host"]["address"]) for it in events(lab, "--grep", user)]
    assert seen == [("authenticate", "failure", ADDRESS), ("update", "failure", ADDRESS)]
    # The hosts match before anything is masked.
    assert lab.json("logs", "--grep", f"{secret}|gAAAAA|{sdk.auth['password']}")["entries"] == []


def test_a_flood_is_bounded_and_the_sites_syslog_catches_up(lab):
    lab.on("n1", "logger", marker := secrets.token_hex(8))
    lab.on("s3", "sh", "-c", f"{{ seq -f %05000g 5000; echo {marker}; }} | systemd-cat")
    last = ("sh", "-c", f"cat /var/log/fournines/journal/* | grep -c {marker} || true")
    wait_until(lambda: lab.on("c1", *last) == "2\n", "the flood to arrive", 180, 3)
    assert int(lab.on("c1", "du", "-sb", "/var/log/fournines/journal").split()[0]) < 22e6
    with serving(ADDRESS, 5514, Syslog) as site:
        wait_until(lambda: any(marker in line and " n1 " in line for line in site.received), "the queued line", 180, 2)


def test_a_dead_hosts_last_line_is_read(lab):
    lab.on("n2", "sh", "-c", f"logger {(marker := secrets.token_hex(8))}; sleep 3")
    lab.power("n2").power_off()
    try:
        found = lab.json("logs", "--grep", marker, "--since", "5m")
        assert ([each["host"] for each in found["entries"]], found["collected"]) == (["n2"], ["n2"])
        assert marker in lab.nines("logs", "n2").stdout
    finally:
        lab.power("n2").power_on()
