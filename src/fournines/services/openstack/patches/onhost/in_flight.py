"""Marks RPC requests, and the threads that outlive them, while they run. Changes no behaviour.

oslo.messaging acknowledges a request before it runs, and the databases name the worker of only a few operations.
Without the markers, recovery could not tell a slow operation from a lost one.
"""

import os
from collections.abc import Callable
from functools import wraps
from types import SimpleNamespace
from typing import Any

from fournines.services.openstack.common.onhost.work_markers import TRACKED, WORK, mark
from fournines.services.openstack.patches.onhost.import_hook import after_import


def mark_rpc(module: Any) -> None:
    """From the delivery on, since a request may wait long for a free thread."""
    server = module.RPCServer
    receive, process = server._on_incoming, server._process_incoming
    markers: dict[int, int] = {}

    def on_incoming(self: Any, incoming: Any) -> None:
        markers[id(incoming)] = mark(WORK, incoming[0].message.get("args"))
        receive(self, incoming)

    def process_incoming(self: Any, incoming: Any) -> None:
        try:
            process(self, incoming)
        finally:
            os.close(markers.pop(id(incoming)))

    server._on_incoming, server._process_incoming = on_incoming, process_incoming
    mark(TRACKED)


def mark_call(arguments: Any, options: Any, *ids: object) -> int:
    """Marks `ids` and the versioned objects among the arguments. Returns the descriptor to close."""
    # The stored values, because reading a field may query the database.
    fields = [getattr(each, "__dict__", {}) for each in (*arguments, *options.values())]
    return mark(WORK, [*ids, *(each.get("_obj_uuid") or each.get("_obj_id") for each in fields)])


def marked(function: "Callable[..., Any]", *ids: object) -> "Callable[..., Any]":
    @wraps(function)
    def run(*arguments: Any, **options: Any) -> Any:
        marker = mark_call(arguments, options, *ids)
        try:
            return function(*arguments, **options)
        finally:
            os.close(marker)

    return run


def mark_nova_threads(utils: Any) -> None:
    """A build waits for its turn in such a thread."""
    if hasattr(utils, "spawn_on"):
        mark_nova_tasks(utils)  # `spawn` calls it too.
        return

    def marking(spawn: Any) -> Any:
        def start(func: Any, *arguments: Any, **options: Any) -> Any:
            return spawn(marked(func), *arguments, **options)

        return start

    for name in (each for each in ("spawn", "spawn_n") if hasattr(utils, each)):
        setattr(utils, name, marking(getattr(utils, name)))


def mark_nova_tasks(utils: Any) -> None:
    """Nova 33 queues builds and snapshots in an executor, so they are marked from their submission on."""
    submit = utils.spawn_on

    def spawn_on(executor: Any, func: Any, *arguments: Any, **options: Any) -> Any:
        marker = mark_call(arguments, options)
        try:
            future = submit(executor, func, *arguments, **options)
        except BaseException:
            os.close(marker)
            raise

        def unmark(_: Any) -> None:
            os.close(marker)

        future.add_done_callback(unmark)
        return future

    utils.spawn_on = spawn_on


def mark_backup_deletions(module: Any) -> None:
    """A starting cinder-backup resumes them without a request."""
    module.BackupManager.delete_backup = marked(module.BackupManager.delete_backup)


def mark_stack_threads(module: Any) -> None:
    original = module.ThreadGroupManager.start

    def start(self: Any, stack_id: str, func: Any, *arguments: Any, **options: Any) -> Any:
        return original(self, stack_id, marked(func, stack_id), *arguments, **options)

    module.ThreadGroupManager.start = start


def mark_balancer_requests(helper: Any) -> None:
    """The OVN provider queues its work for one thread, which has finished a request when it asks for the next."""
    base: Any = helper.queue.Queue

    class Requests(base):
        current: "int | None" = None

        def put(self, request: Any, **options: Any) -> None:
            # The request to exit has no `info`, and no successor.
            base.put(self, (mark(WORK, request["info"]) if "info" in request else None, request), **options)

        def get(self, **options: Any) -> Any:
            if self.current is not None:
                os.close(self.current)
                self.current = None
            self.current, request = base.get(self, **options)
            return request

    helper.queue = SimpleNamespace(**{**vars(helper.queue), "Queue": Requests})


after_import("oslo_messaging.rpc.server", mark_rpc)
after_import("nova.utils", mark_nova_threads)
after_import("cinder.backup.manager", mark_backup_deletions)
after_import("heat.engine.service", mark_stack_threads)
after_import("ovn_octavia_provider.helper", mark_balancer_requests)
