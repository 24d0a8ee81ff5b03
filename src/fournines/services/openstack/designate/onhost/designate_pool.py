"""`designate-manage pool update --file FILE`, without its last part.

That part sets the pool's primaries on every zone, which overwrites those of customers' secondary zones. Our name
servers take their primaries from their own configuration.
"""

import os
import sys
from importlib import import_module
from typing import Any


def _leave_zones(pool: object) -> None:
    pass


if __name__ == "__main__":
    # oslo.messaging numbers queues by process group, whose leader must be visible.
    os.setpgrp()
    os.environ["OS_OSLO_MESSAGING_RABBIT__PROCESSNAME"] = "designate-manage"
    import_module("designate.cmd")
    import_module("designate.utils").read_config("designate", ["designate-manage"])
    commands: Any = import_module("designate.manage.pool").PoolCommands()
    commands._update_zones = _leave_zones
    commands.update(sys.argv[1], delete=False)
