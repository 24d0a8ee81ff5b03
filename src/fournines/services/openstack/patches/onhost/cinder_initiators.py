"""Refuses an iSCSI initiator's name that is not one (OSSA-2026-051).

A member chooses the name. The LIO target of an LVM backend uses it, as root, as part of a path.
"""

import re
from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import

_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:-]*")


def check_initiators(module: Any) -> None:
    original: Callable[..., object] = module.ISCSITarget.validate_connector

    def validate_connector(target: Any, connector: Any) -> object:
        name = connector.get("initiator")
        if not isinstance(name, str) or not _NAME.fullmatch(name):
            raise module.exception.InvalidConnectorException(missing="a valid initiator")
        return original(target, connector)

    module.ISCSITarget.validate_connector = validate_connector


after_import("cinder.volume.targets.iscsi", check_initiators)
