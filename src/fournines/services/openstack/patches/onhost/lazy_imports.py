"""Has OpenStack's daemons load what they hardly ever use when they use it first.

Every Python program of a lab begins with this (`services/openstack/patches/startup.py`). Only modules of which nobody uses a side effect
may wait: Cinder's volume manager finds `os_brick.initiator.connectors.iscsi` because somebody has imported
`os_brick.initiator.connector`.
"""

import __future__

import os
from collections.abc import Callable
from importlib import util
from importlib.machinery import SourceFileLoader
from types import CodeType
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import LOADERS


class Unannotated(SourceFileLoader):
    """Leaves annotations as they are written, for these would load what they name."""

    def get_code(self, fullname: str) -> CodeType:
        source = self.get_data(self.path)
        return compile(source, self.path, "exec", __future__.annotations.compiler_flag, dont_inherit=True)


def _unannotated(loader: Any) -> Unannotated:
    return Unannotated(loader.name, loader.path)


LATER: "dict[str, Callable[[Any], Any]]" = {
    # OpenStack's SDK, 500 modules: Nova's and Neutron's daemons have it for Ironic and Manila.
    "openstack": _unannotated,
    "openstack.config": util.LazyLoader,
    "openstack.connection": util.LazyLoader,
    # Keystone as the identity provider of other clouds: SAML, XML schemas.
    "keystone.federation.idp": util.LazyLoader,
    # Neutron's database and the extensions of its API: agents have neither, and import them for small functions.
    "neutron.api.api_common": util.LazyLoader,
    "neutron.common.utils": util.LazyLoader,
    "neutron_lib.context": util.LazyLoader,
    "neutron_lib.db.api": util.LazyLoader,
    # It looks for all kinds of packets. Most import it for the numbers of protocols.
    "os_ken.lib.packet.packet": util.LazyLoader,
}

LOADERS.update(LATER)
# Whom a host talks to it knows by address: eventlet's own resolver is 200 modules for nothing.
os.environ.setdefault("EVENTLET_NO_GREENDNS", "yes")
