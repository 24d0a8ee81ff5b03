"""The standby region takes Keystone over from a dark primary, which rejoins and takes it back. They run in order."""

import subprocess
import threading
import time
from contextlib import closing, contextmanager, suppress
from itertools import count

import pytest
import requests
from everyday_support import Customer, connect, new_customer, ssh
from kills import kill_at
from regions_support import dependent
from running_lab import error_codes, status_lines, wait_until

from fournines.drills.faults import named
from fournines.hosts.lab.names import Names

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3000)]

PROMOTE = ("promote", "--yes")
POWER = named("power-loss")


@pytest.fixture
def one(built_lab):
    """Not `lab`, which would repair it between the tests."""
    return built_lab


@pytest.fixture
def two(built_lab):
    return dependent(built_lab)


def admin(lab):
    return closing(connect(lab.state.clouds_yaml, lab.cloud.name))


def answers(lab):
    """Each controller's own status for a request without a token. 401: its Keystone serves. 000: none listens."""
    curl = "curl -s -o /dev/null -m 20 -w '%{http_code}' http://$0:5000/v3/auth/catalog || true"
    return {lab.on(host.name, "sh", "-c", curl, host.management) for host in lab.cloud.having("control")}


def keystones_answer(lab):
    def answer():
        with suppress(Exception):
            return "000" not in answers(lab)

    wait_until(answer, "all Keystones to start", 900, 2)
    return answers(lab)


@contextmanager
def link_cut(lab, other):
    names = Names.of(lab.state)
    route = ["ip", "-n", names.router("management"), "route"]
    # More specific than the route to the other lab.
    halves = [str(each) for each in other.cloud.networks["management"].cidr.subnets()]
    for half in halves:
        subprocess.run([*route, "replace", "blackhole", half], check=True)
    try:
        yield
    finally:
        for half in halves:
            subprocess.run([*route, "delete", "blackhole", half], check=True)


def await_copy(lab):
    began = time.monotonic()

    def newer():
        passed = time.monotonic() - began
        lines = status_lines(lab.json("status", exits=(0, 1)), "REGION-COPY-AGE")
        return bool(lines) and int(lines[0].split()[-3]) + 1 < passed

    wait_until(newer, "a new copy", 300, 10)


def test_nothing_changes_without_confirmation(one, two):
    refused = two.nines("promote", exits=(1,))
    assert error_codes(refused.stderr) == {"PROMOTE-UNCONFIRMED"}
    assert "are lost" in refused.stderr
    assert (answers(one), answers(two)) == ({"401"}, {"000"})


def test_a_member_boots_a_guest_while_the_identity_region_is_dark(one, two, tmp_path):
    one.nines("project", "add", "acme")
    customer = new_customer(two, "acme", tmp_path)
    token, project = customer.sdk.session.get_token(), customer.sdk.current_project_id
    blob = '{"access": "acme-key", "secret": "encrypted in the database"}'
    with admin(one) as sdk:
        key = {"type": "ec2", "user_id": customer.sdk.current_user_id, "project_id": project}
        credential = sdk.identity.create_credential(**key, blob=blob)
    await_copy(two)
    POWER.inject(list(one.fleet.values()))

    kill_at(two, "loading the copy", *PROMOTE)
    assert "nines promote" in " ".join(two.nines("apply", exits=range(1, 8)).stderr.split())
    kill_at(two, r"\] nova .*restart", *PROMOTE)
    done = two.json(*PROMOTE, timeout=2400)

    assert (done["term"], done["auth_url"]) == (1, f"https://{two.cloud.vip}:5000/v3")
    file = two.state.folder / "projects/acme/clouds.yaml"
    file.write_text(file.read_text().replace(f"//{one.cloud.vip}:", f"//{two.cloud.vip}:"))
    with closing(Customer(two, "acme", connect(file, "acme"), customer.key)) as member:
        assert member.sdk.current_project_id == project
        address = member.floating_ip(member.boot("after")).floating_ip_address
        assert "works" in ssh(address, member.key, "echo works")
    with admin(two) as sdk:
        assert "encrypted in the database" in sdk.identity.get_credential(credential.id).blob
        sdk.identity.create_project(name="after", domain_id="default")
    with requests.Session() as http:
        http.trust_env, http.verify = False, str(two.state.vault().ca_file)
        assert http.get(f"{done['auth_url']}/auth/catalog", headers={"X-Auth-Token": token}).status_code == 401
        assert http.get(f"https://{two.cloud.vip}/auth/login/").status_code == 200
    two.wait_healthy()


def test_the_old_primary_never_serves_again_and_rejoins(one, two):
    with link_cut(one, two):
        POWER.heal(list(one.fleet.values()))
        assert keystones_answer(one) == {"503"}
    wait_until(lambda: "term 0: superseded" in one.unit_log("c1", "keystone-replica"), "the fence")
    assert answers(one) == {"503"}
    assert status_lines(one.json("status", exits=(1,)), "REGION-PROMOTED")
    assert error_codes(one.nines(*PROMOTE, exits=(1,)).stderr) == {"PROMOTE-NO-COPY"}

    one.nines("apply", timeout=2400)

    assert answers(one) == {"000"}
    assert status_lines(one.wait_healthy(), "REGION-COPY-AGE")
    with admin(one) as sdk:
        assert sdk.identity.find_project("after")
    assert [each.json("apply")["changed"] for each in (one, two)] == [False, False]


def test_a_planned_promotion_loses_no_acknowledged_write(one, two):
    acknowledged, stop = set(), threading.Event()

    def write(sdk):
        for number in count():
            if stop.wait(0.2):
                return
            with suppress(Exception):
                acknowledged.add(sdk.identity.create_project(name=f"write-{number}", domain_id="default").name)

    with admin(two) as sdk:
        (writer := threading.Thread(target=write, args=(sdk,))).start()
        try:
            wait_until(lambda: len(acknowledged) > 3, "some writes")
            done = one.json(*PROMOTE, timeout=2400)
        finally:
            stop.set()
            writer.join()
    assert (done["term"], done["promotion"]["lossless"]) == (2, True)
    assert answers(two) == {"503"}
    with admin(one) as sdk:
        assert acknowledged | {"after", "acme"} <= {each.name for each in sdk.identity.projects()}
    two.nines("apply", timeout=2400)
    two.wait_healthy()
    two.nines("demo")


def test_a_primary_needs_the_standby_or_an_operator_only_after_a_blackout(one, two):
    with link_cut(one, two):
        POWER.inject([one.fleet["c3"]])
        wait_until(lambda: "OFFLINE: [ c3 ]" in one.on("c1", "crm_mon", "--one-shot"), "c3 to be fenced")
        POWER.heal([one.fleet["c3"]])
        one.wait_healthy(900)
        assert answers(one) == {"401"}

        POWER.inject(list(one.fleet.values()))
        POWER.heal(list(one.fleet.values()))
        assert keystones_answer(one) == {"503"}
        assert status_lines(one.json("status", exits=(1,)), "REGION-STANDBY-AWAITED")
        assert error_codes(one.nines("promote", exits=(1,)).stderr) == {"PROMOTE-UNCONFIRMED"}
        done = one.json(*PROMOTE, timeout=1500)
        assert (done["term"], done["promotion"], answers(one)) == (2, None, {"401"})
