"""Cinder attaches a volume again only in some states. tests/lab/workload/test_busy_volumes.py uses the real one."""

from unittest.mock import Mock

import pytest

from fournines.services.instance_ha.onhost.instance_ha_evacuation import Evacuations
from fournines.services.openstack.common.onhost.openstack_client import ApiError

GUEST = {
    "id": "a",
    "updated": "",
    "OS-EXT-SRV-ATTR:host": "g1",
    "OS-EXT-STS:vm_state": "active",
    "OS-EXT-STS:task_state": None,
    "os-extended-volumes:volumes_attached": [{"id": "v"}],
}


def evacuate(status):
    """The actions in their order, and the reasons for stranded guests."""
    actions = []

    def request(method, path, body=None, version=""):
        if status is None:
            raise ApiError("Cinder is down", 503)
        actions.extend(body or ())
        return {"volume": {"status": status}}

    nova = Mock(request=request, guest=lambda _: GUEST, action_log=lambda _: ["create"])
    nova.act = lambda guest, body, version: actions.extend(body)
    evacuations = Evacuations(nova, {}, "", free={"g1": [GUEST]})
    evacuations.evacuate("g1")
    return actions, [each["reason"] for each in evacuations.stranded("g1")]


@pytest.mark.parametrize(
    ("status", "first"),
    [
        ("in-use", []),
        ("reserved", []),
        (None, []),
        ("detaching", ["os-roll_detaching"]),
        ("attaching", ["os-unreserve"]),
        ("backing-up", ["os-reset_status"]),
        ("error_extending", ["os-reset_status"]),
    ],
)
def test_a_volume_is_attachable_before_the_evacuation(status, first):
    assert evacuate(status) == ([*first, "evacuate"], [])


@pytest.mark.parametrize("status", ["retyping", "extending", "uploading", "maintenance", "error"])
def test_any_other_state_is_left_alone_and_named(status):
    assert evacuate(status) == ([], [f"Cinder cannot attach its volume v, which has the status {status}"])
