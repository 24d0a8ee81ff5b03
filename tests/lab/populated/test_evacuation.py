"""A compute host of the populated cloud loses power. Its guests are judged while it is off, and after its return."""

import time
from contextlib import closing

import pytest
from instance_ha_support import guest_processes
from population_support import EVACUATED_AS, guests

from fournines.clients.populate import Guest, Volume, layout
from fournines.clients.populate.access import Access

pytestmark = [pytest.mark.lab, pytest.mark.usefixtures("populated"), pytest.mark.timeout(5400)]

HOST = "OS-EXT-SRV-ATTR:host"


@pytest.fixture
def admin(lab):
    with closing(Access(lab.cloud, lab.state)) as access:
        yield access.admin


def wait_empty(find, timeout=900):
    end = time.monotonic() + timeout
    while found := find():
        assert time.monotonic() < end, found
        time.sleep(5)


def evacuate(lab, populated, admin, host, victims):
    """Cut the power, and wait until the audit finds every guest in its expected state elsewhere."""
    for name, guest in victims.items():
        status = EVACUATED_AS.get(guest["status"], guest["status"])
        populated.expect(f"guest/{name}", status=status, domains=["running"] * (status == "ACTIVE"))
    began = time.monotonic()
    lab.power(host).power_off()
    wait_empty(
        lambda: [
            (each["name"], each["status"])
            for each in admin.all("nova", "/servers/detail?all_tenants=1", "servers")
            if each[HOST] == host or each["OS-EXT-STS:task_state"]
        ]
    )
    print(f"{len(victims)} guests left {host} in {time.monotonic() - began:.0f} s: {sorted(victims)}")
    lab.assert_audit_ok(180)
    assert lab.power(host).power() == "off"


def assert_return_changes_nothing(lab, host):
    lab.nines("power", "on", host, timeout=900)
    lab.wait_healthy(600)
    assert set(guest_processes(lab).values()) == {1}
    lab.assert_audit_ok()


def test_guests_in_every_state_return(lab, populated, admin):
    placed = guests(populated)
    assert placed["resized"]["status"] == "VERIFY_RESIZE"
    host = placed["resized"]["host"]
    wanted = {each.name: each for each in layout.guests(lab.cloud)}
    for name in ("paused", "suspended", "rescued"):
        if placed[name]["host"] != host:
            with populated.customer(wanted[name].project) as owner:
                server = owner.guest(Guest(name, wanted[name].project))
                move = {"os-migrateLive": {"host": host, "block_migration": "auto"}}
                admin.call("POST", "nova", f"/servers/{server}/action", move)
                owner.guest(wanted[name])
    victims = guests(populated, host)
    assert {each["status"] for each in victims.values()} >= {"VERIFY_RESIZE", "PAUSED", "SUSPENDED", "RESCUE"}
    evacuate(lab, populated, admin, host, victims)
    assert_return_changes_nothing(lab, host)


def test_a_migrating_guest_returns_and_leaks_nothing(lab, populated, admin, sdk):
    with populated.changes(), populated.customer("bank") as bank:
        volume = bank.volume(Volume("migrating"))
        server = bank.guest(Guest("migrating", "bank", volumes=("migrating",)))
    host = admin.call("GET", "nova", f"/servers/{server}")["server"][HOST]
    victims = guests(populated, host)

    def attachments():
        return admin.all("cinder", f"/attachments?all_tenants=1&volume_id={volume}", "attachments")

    admin.call(
        "POST", "nova", f"/servers/{server}/action", {"os-migrateLive": {"host": None, "block_migration": "auto"}}
    )
    end = time.monotonic() + 300
    while len(attachments()) < 2:
        assert time.monotonic() < end, "the migration did not begin"
        time.sleep(0.2)
    evacuate(lab, populated, admin, host, victims)
    evacuation, *_, migration = admin.all("nova", f"/os-migrations?instance_uuid={server}", "migrations")
    assert (evacuation["migration_type"], migration["migration_type"]) == ("evacuation", "live-migration")
    assert len(attachments()) == 1
    assert len(admin.all("neutron", f"/ports/{populated.id('port/migrating')}/bindings", "bindings")) == 1
    assert sdk.placement.get(f"/allocations/{migration['uuid']}").json()["allocations"] == {}
    assert_return_changes_nothing(lab, host)
    assert len(sdk.placement.get(f"/allocations/{server}").json()["allocations"]) == 1
