"""Guests in chosen cells of clouds/cells.yaml."""

from __future__ import annotations

from contextlib import contextmanager

from running_lab import wait_until

from fournines.model.names import DEMO

CELL = ("k1", "k2", "k3")
FIRST_COMPUTE, CELL_COMPUTE = {"g1", "g2"}, {"g3", "g4"}


def active_on(sdk, server: str, hosts) -> str:
    """Wait until the guest runs on one of these hosts, and return that host."""
    seen = []

    def arrived() -> bool:
        seen.append(found := sdk.compute.get_server(server))
        assert found.status != "ERROR", found.fault
        return found.status == "ACTIVE" and not found.task_state and found.compute_host in hosts

    wait_until(arrived, f"{server} to run on {hosts}", 400)
    return seen[-1].compute_host


@contextmanager
def guest(sdk, host: str | None = None):
    """The ID of a new guest on the demo's network. Without a host the scheduler chooses."""
    wanted = {
        "name": f"cells-{host}",
        "flavorRef": sdk.compute.find_flavor(DEMO).id,
        "imageRef": next(sdk.image.images(name=DEMO)).id,
        "networks": [{"uuid": sdk.network.find_network(DEMO).id}],
    } | ({"host": host} if host else {})
    created = sdk.compute.post("/servers", json={"server": wanted}, microversion="2.74", raise_exc=True)
    server = created.json()["server"]["id"]
    try:
        yield server
    finally:
        sdk.compute.delete_server(server)
        wait_until(lambda: sdk.compute.get(f"/servers/{server}").status_code == 404, "the guest's deletion")


def has_row(lab, host: str, server: str) -> bool:
    return server in lab.on(host, "mariadb", "-NBe", "SELECT uuid FROM nova.instances WHERE NOT deleted")
