"""Prepares a guest's volumes for its evacuation, in which Nova attaches each of them again.

Cinder refuses that in most states, and the evacuation then fails at every attempt. Only for a guest whose host is dead.
"""

from fournines.services.openstack.common.onhost.openstack_client import OpenStackClient

ATTACHABLE = ("in-use", "reserved", "available", "downloading")
_CINDER = "volume 3.27"
_RESET = {"os-reset_status": {"status": "in-use"}}
_ACTIONS: dict[str, object] = {
    # Only the dead host would finish these two.
    "detaching": {"os-roll_detaching": {}},
    "attaching": {"os-unreserve": {}},
    # A backup can take hours. It reads a snapshot or a clone, and checks the volume's status only when it starts.
    "backing-up": _RESET,
    "error_extending": _RESET,
}


def prepare(client: OpenStackClient, volume: str) -> tuple[str, bool]:
    """Returns the status that it had, and whether it can be attached now. Raises ApiError.

    Invariant: a volume whose data Cinder may be changing or moving, as in a retype, is left alone.
    """
    status = client.request("GET", f"/volumes/{volume}", version=_CINDER)["volume"]["status"]
    if action := _ACTIONS.get(status):
        client.request("POST", f"/volumes/{volume}/action", action, _CINDER)
    return status, status in (*ATTACHABLE, *_ACTIONS)
