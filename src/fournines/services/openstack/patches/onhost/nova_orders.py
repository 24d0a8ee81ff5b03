"""Makes nova-api sign an order for each migration and resize that it accepts; see `nova/migrations.py`."""

import time
from functools import wraps
from pathlib import Path
from typing import Any

from fournines.services.openstack.nova.onhost.migration_orders import METADATA_KEY, SIGNING_KEY, Kind, sign


def sign_migrations(api: Any) -> None:
    """`api`: the class nova.compute.api.API. It saves the guest, and so the order, only once its checks have passed."""

    def signing(original: Any, kind: Kind) -> Any:
        @wraps(original)
        def call(self: Any, context: Any, instance: Any, *arguments: Any, **options: Any) -> Any:
            key = bytes.fromhex(Path(SIGNING_KEY).read_text(encoding="ascii"))
            instance.system_metadata[METADATA_KEY] = sign(key, kind, instance.uuid, instance.host, time.time())
            return original(self, context, instance, *arguments, **options)

        return call

    api.live_migrate = signing(api.live_migrate, "live")
    api.resize = signing(api.resize, "cold")
