"""Keeps the transfers of secondary zones off the controllers.

A customer names the primaries. nftables must let Designate reach the controllers, and cannot tell why it connects.
"""

from importlib import import_module
from typing import Any

from fournines.services.openstack.common.onhost.outbound_guard import guard

PRIMARIES = "/etc/designate/fournines-primaries.json"


def guard_transfers() -> None:
    dnsutils: Any = import_module("designate.dnsutils")
    original = dnsutils.do_axfr

    def transfer(*arguments: Any, **keywords: Any) -> Any:
        try:
            with guard(PRIMARIES):
                return original(*arguments, **keywords)
        except PermissionError as error:
            raise dnsutils.exceptions.XFRFailure(str(error)) from None

    dnsutils.do_axfr = transfer
