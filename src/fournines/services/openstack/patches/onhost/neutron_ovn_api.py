"""Neutron's WSGI script under OVN, with shorter timers for the hash ring.

Each OVN event, such as a port coming up, is handled by one API worker. A dead controller's workers keep their share for
up to 180 s, and the guests whose events they would get fail to start. Neutron 26.0 has no option for that.
"""

from importlib import import_module
from typing import Any

_constants: Any = import_module("neutron.common.ovn.constants")
_constants.HASH_RING_TOUCH_INTERVAL = 4
_constants.HASH_RING_NODES_TIMEOUT = 20
_constants.HASH_RING_CACHE_TIMEOUT = 5
application = import_module("neutron.cmd.server").main_api_uwsgi()
