"""The daemon beside each gateway that stops it from serving the objects of disabled and deleted projects."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from fournines.model.resources import File, Resource, Unit
from fournines.programs import on_host
from fournines.services.render import restart_after, server_unit

UNIT = "radosgw-suspension.service"
_UNIT = f"/etc/systemd/system/{UNIT}"
_PROGRAM = "/usr/local/lib/fournines/radosgw_suspension.py"
_CONFIG = "/etc/ceph/radosgw-suspension.json"


def resources(config: Mapping[str, str], keyring: str) -> Iterable[Resource]:
    """`config`: as `onhost/radosgw_suspension.py` takes it, with the gateway's own accounts."""
    yield File(path=_PROGRAM, content=on_host("radosgw_suspension.py"))
    yield File(path=_CONFIG, content=json.dumps(config, indent=1) + "\n")
    yield File(
        path=_UNIT,
        content=server_unit(
            "Suspension of disabled and deleted projects in RADOS Gateway",
            ("Type", "exec"),
            ("User", "ceph"),
            ("ExecStart", f"/usr/bin/python3 -I {_PROGRAM} {_CONFIG}"),
            ("ProtectHome", "true"),
            ("ProtectSystem", "full"),
            *restart_after("5s"),
            after="network-online.target",
        ),
    )
    files = (config["ceph_conf"], config["password_file"], config["ca"], keyring)
    yield Unit(name=UNIT, reads=(_PROGRAM, _CONFIG, _UNIT, *files))
