"""Lets a tooz lock expire if its release fails.

tooz renews the lease of such a lock until the daemon restarts, and every later operation on that volume, snapshot or
zone waits for it. The exception also fails an operation whose work is done.
"""

from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import


def expire_unreleased(module: Any) -> None:
    delete_key: Callable[[Any], bool] = module.Etcd3Lock.release

    def release(lock: Any) -> bool:
        try:
            return delete_key(lock)
        except module.coordination.ToozError as error:
            module.LOG.warning("Lock %s was not released, and expires within %s s: %r", lock.name, lock._timeout, error)
            return False
        finally:
            lock._coord._acquired_locks.discard(lock)

    module.Etcd3Lock.release = release


after_import("tooz.drivers.etcd3gw", expire_unreleased)
