"""Defers the import of modules that OpenStack's daemons rarely use.

Every Python program in a lab loads this first (`patches/startup.py`). A module may be deferred only if nothing relies
on its side effects. For example, cinder-volume finds `os_brick.initiator.connectors.iscsi` only because
`os_brick.initiator.connector` has been imported.
"""

import __future__

import os
from collections.abc import Callable
from importlib import import_module, util
from importlib.machinery import SourceFileLoader
from types import CodeType
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import LOADERS


class Unannotated(SourceFileLoader):
    """Does not evaluate annotations, which would load the modules that they name."""

    def get_code(self, fullname: str) -> CodeType:
        source = self.get_data(self.path)
        return compile(source, self.path, "exec", __future__.annotations.compiler_flag, dont_inherit=True)

    def exec_module(self, module: Any) -> None:
        def attribute(name: str) -> object:
            # The deferred modules would have imported it. Octavia's OVN provider relies on that.
            if name != "exceptions":
                raise AttributeError(f"module {self.name!r} has no attribute {name!r}")
            return import_module(f"{self.name}.{name}")

        super().exec_module(module)
        module.__getattr__ = attribute


def _unannotated(loader: Any) -> Unannotated:
    return Unannotated(loader.name, loader.path)


DEFERRED: "dict[str, Callable[[Any], Any]]" = {
    # openstacksdk, 500 modules. Nova and Neutron import it for Ironic and Manila.
    "openstack": _unannotated,
    "openstack.config": util.LazyLoader,
    "openstack.connection": util.LazyLoader,
    # Keystone as a SAML identity provider, with its XML schemas.
    "keystone.federation.idp": util.LazyLoader,
    # Neutron's database and API extensions. Agents import them only for small helpers.
    "neutron.api.api_common": util.LazyLoader,
    "neutron.common.utils": util.LazyLoader,
    "neutron_lib.context": util.LazyLoader,
    "neutron_lib.db.api": util.LazyLoader,
    # Imports every packet type. Most importers want only the protocol numbers.
    "os_ken.lib.packet.packet": util.LazyLoader,
}

LOADERS.update(DEFERRED)
# Hosts reach each other by IP address, so eventlet's resolver would load 200 modules for nothing.
os.environ.setdefault("EVENTLET_NO_GREENDNS", "yes")
