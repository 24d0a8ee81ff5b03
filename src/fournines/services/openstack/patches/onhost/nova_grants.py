"""Makes nova-compute grant a peer access for a migration that has an order, and revoke it when that has ended.

See `nova/migrations.py`. Only the signed order opens anything. The migration's record, which any compute host can
change, decides only when the grant ends.
"""

import json
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from functools import wraps
from importlib import import_module
from typing import Any

from fournines.services.openstack.nova.onhost.migration_gate import PEERS, SET, Access, Grant, stored
from fournines.services.openstack.nova.onhost.migration_orders import METADATA_KEY, Kind, is_valid

UNFINISHED = ("accepted", "queued", "preparing", "running", "pre-migrating", "migrating", "post-migrating")
ABANDONED_S = 86400
"""A record that has not changed for this long has lost its worker. A running live migration updates it all the time."""
POLL_S = 10


def has_ended(grant: Grant, record: Any, host: str, now: float) -> bool:
    """`record`: Nova's Migration, or None if it is gone. It gets its destination only after that host's check."""
    if record is None or record.deleted or record.status not in UNFINISHED:
        return True
    if record.dest_compute and {record.source_compute, record.dest_compute} != {host, grant.peer}:
        return True
    return now - (record.updated_at or record.created_at).timestamp() > ABANDONED_S


def _store(grants: "list[Grant]") -> None:
    subprocess.run(["sudo", "-n", *SET], input=json.dumps(grants), text=True, check=True, timeout=60)


def _peers() -> "dict[str, Any]":
    with open(PEERS, encoding="utf-8") as file:
        return json.load(file)


def _log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


class Grants:
    def __init__(self, host: str, find: "Callable[[str], Any]") -> None:
        """`find`: a migration's record by UUID, or None."""
        self._host = host
        self._find = find
        self._lock = threading.Lock()
        self._ending: list[Grant] = []

    def adopt(self, records: "list[Any]") -> None:
        """Closes a host that has admitted every peer so far, without cutting off these migrations."""
        addresses = _peers()["addresses"]
        grants: list[Grant] = []
        for each in records:
            incoming: Access = "libvirt" if each.migration_type == "live-migration" else "write"
            peer = each.source_compute if each.dest_compute == self._host else each.dest_compute
            if peer in addresses and each.migration_type != "evacuation":
                access = incoming if each.dest_compute == self._host else "read"
                grants.append(Grant(each.uuid, each.instance_uuid, peer, addresses[peer], access))
        _store(grants)

    def admit(self, kind: Kind, instance: Any, migration: Any, peer: str, access: Access) -> bool:
        """Returns whether the peer has access now."""
        if peer == self._host:
            return True
        known = _peers()
        source = self._host if access == "read" else peer
        order = instance.system_metadata.get(METADATA_KEY) or ""
        ordered = is_valid(order, bytes.fromhex(known["key"]), kind, instance.uuid, source, time.time())
        if not ordered or peer not in known["addresses"]:
            _log(f"refused {peer} access for {instance.uuid}: no recent order of nova-api, or not a compute host")
            return False
        grant = Grant(migration.uuid, instance.uuid, peer, known["addresses"][peer], access)
        with self._lock:
            _store([*(each for each in stored() or () if each != grant), grant])
        _log(f"granted {peer} {access} access for migration {grant.migration}")
        return True

    def revoke_ended(self) -> None:
        """A grant outlasts its migration by one round, in which libvirt cleans up. It stays while Nova is silent."""
        ended = [
            each for each in stored() or () if has_ended(each, self._find(each.migration), self._host, time.time())
        ]
        if revoked := [each for each in ended if each in self._ending]:
            with self._lock:
                _store([each for each in stored() or () if each not in revoked])
        for each in revoked:
            _log(f"revoked the access of {each.peer} for migration {each.migration}")
        self._ending = ended

    def follow(self) -> None:
        while True:
            time.sleep(POLL_S)
            try:
                self.revoke_ended()
            except Exception as error:
                _log(f"cannot revoke the grants of ended migrations yet: {error!r}")


def wrap(manager: Any, grants: Grants, refusal: "Callable[..., Exception]") -> None:
    """Wraps the first request of a migration on each of its hosts. RPC passes only keywords."""
    check = manager.check_can_live_migrate_destination

    @wraps(check)
    def check_destination(context: Any, **options: Any) -> Any:
        result = check(context, **options)
        instance = options["instance"]
        if not grants.admit("live", instance, options["migration"], instance.host, "libvirt"):
            raise refusal(reason=f"{manager.host} has no recent order of nova-api for it; request the migration again")
        return result

    def admitting(name: str, kind: Kind, access: Access, peer: "Callable[[dict[str, Any]], str]") -> None:
        original = getattr(manager, name)

        # Without a grant the peer's copy fails, and Nova rolls back. A failure here would leave the guest's task set.
        @wraps(original)
        def admitted(context: Any, **options: Any) -> Any:
            try:
                grants.admit(kind, options["instance"], options["migration"], peer(options), access)
            except Exception as error:
                _log(f"cannot grant access for {name}: {error!r}")
            return original(context, **options)

        setattr(manager, name, admitted)

    manager.check_can_live_migrate_destination = check_destination
    admitting("live_migration", "live", "read", lambda options: options["dest"])
    admitting("prep_resize", "cold", "write", lambda options: options["instance"].host)
    admitting("resize_instance", "cold", "read", lambda options: options["migration"].dest_compute)


def grant_migrations(manager: Any) -> None:
    """Applies the patch."""
    objects: Any = import_module("nova.objects")
    errors: Any = import_module("nova.exception")
    before_requests = manager.pre_start_hook

    def context() -> Any:
        return import_module("nova.context").get_admin_context()

    def find(migration: str) -> Any:
        try:
            return objects.Migration.get_by_uuid(context(), migration)
        except errors.MigrationNotFound:
            return None

    def start(*arguments: Any, **options: Any) -> None:
        if stored() is None:
            filters = {"host": manager.host, "status": list(UNFINISHED)}
            grants.adopt(list(objects.MigrationList.get_by_filters(context(), filters)))
        threading.Thread(target=grants.follow, daemon=True).start()
        before_requests(*arguments, **options)

    grants = Grants(manager.host, find)
    manager.pre_start_hook = start
    wrap(manager, grants, errors.MigrationPreCheckError)
