"""The program that runs in Tempest's venv. It imports nothing of fournines.

    worker.py list     prints every test ID
    worker.py run      reads a JSON job for each test class from standard input, and prints JSON messages

It replaces stestr, which divides the classes among its workers in advance and lets the workers outlive their parent.
"""

from __future__ import annotations

import importlib
import json
import os
import queue
import signal
import sys
import threading
import time
import traceback
import unittest
from collections.abc import Callable, Iterator
from typing import Any


def _cases(suite: Any) -> Iterator[Any]:
    for each in suite:
        if hasattr(each, "__iter__"):
            yield from _cases(each)
        else:
            yield each


def _list() -> None:
    loader = unittest.TestLoader()
    suite = loader.loadTestsFromName("tempest.test_discover.test_discover")
    if loader.errors:
        sys.exit("\n".join(map(str, loader.errors)))
    print("\n".join(sorted(case.id() for case in _cases(suite))))


def _traceback(error: Any) -> str:
    """Unwraps testtools' MultipleExceptions, which a failed tearDownClass raises, since its text hides the causes."""
    if error[0].__name__ == "MultipleExceptions":
        return "\n".join(_traceback(each) for each in error[1].args)
    return "".join(traceback.format_exception(*error))


class _Result(unittest.TestResult):
    """Reports the tests of one class."""

    def __init__(self, send: Callable[..., None], group: str) -> None:
        super().__init__()
        self._send, self._group = send, group
        self._began = time.monotonic()
        self.failed = False

    def startTest(self, test: Any) -> None:  # noqa: N802 - unittest's name
        self._began = time.monotonic()
        self._send(event="start", id=test.id().partition("[")[0])

    def addSuccess(self, test: Any) -> None:  # noqa: N802
        self._report(test, "passed", "")

    def addError(self, test: Any, err: Any) -> None:  # noqa: N802
        self.failed = True
        self._report(test, "failed", _traceback(err))

    addFailure = addError  # noqa: N815

    def addSkip(self, test: Any, reason: str) -> None:  # noqa: N802
        self._report(test, "skipped", reason)

    def addExpectedFailure(self, test: Any, err: Any) -> None:  # noqa: N802
        self._report(test, "passed", "")

    def addUnexpectedSuccess(self, test: Any) -> None:  # noqa: N802
        self._report(test, "failed", "unexpected success")

    def _report(self, test: Any, status: str, text: str) -> None:
        # unittest names a class fixture "setUpClass (module.Class)".
        name, fixture, _ = test.id().partition("[")[0].partition(" (")
        seconds, self._began = time.monotonic() - self._began, time.monotonic()
        test_id = f"{self._group}.{name}" if fixture else name
        self._send(event="result", id=test_id, status=status, text=text, seconds=seconds)


def _mark_projects(prefix: str, ledger: str, keep: Callable[[], bool]) -> None:
    """Make the projects of Tempest's dynamic credentials identifiable, for the cleanup.

    Tempest names them `tempest-...` whatever `resource_name_prefix` says, like those of anyone else's run. It also
    deletes them with resources still inside, which only the recorded ID then identifies.
    """
    provider: Any = importlib.import_module("tempest.lib.common.dynamic_creds").DynamicCredentialProvider
    init, clear = provider.__init__, provider.clear_creds

    def marking_init(self: Any, *args: Any, **more: Any) -> None:
        init(self, *args, **{**more, "resource_prefix": prefix})
        create = self.creds_client.create_project

        def create_project(*args: Any, **more: Any) -> Any:
            project = create(*args, **more)
            with open(ledger, "a", encoding="utf-8") as file:
                file.write(f"{project['id']}\n")
            return project

        self.creds_client.create_project = create_project

    def clear_creds(self: Any) -> None:
        if not keep():
            clear(self)

    provider.__init__, provider.clear_creds = marking_init, clear_creds


def _unplug_disabled_routers_at_once() -> None:
    """Before Tempest removes a router's interface, it waits for the port to be ACTIVE, unless the cloud has DVR. Most
    of its routers have `admin_state_up=false`, and an L3 agent never binds the ports of those."""
    base: Any = importlib.import_module("tempest.api.network.base").BaseNetworkTest
    waiting = base.remove_router_interface

    def remove(self: Any, router_id: str, port_id: str, subnet_id: str | None = None) -> None:
        if self.routers_client.show_router(router_id)["router"]["admin_state_up"]:
            waiting(self, router_id, port_id, subnet_id)
        else:
            which = {"subnet_id": subnet_id} if subnet_id else {"port_id": port_id}
            self.routers_client.remove_router_interface(router_id, **which)

    base.remove_router_interface = remove


def _adapt_octavia(prefix: str) -> None:
    """The plugin's members run a Go program, which it ships only as source and starts with scp and screen. BusyBox's
    httpd gives the same responses over TCP. The plugin also creates a user, a role and a project without the prefix."""
    module: Any = importlib.import_module("octavia_tempest_plugin.tests.test_base")
    module.data_utils.rand_name.__defaults__ = ("", prefix)

    def serve(address: str, key: str, first_id: int, revoke_cert: bool = False) -> None:
        login = module.CONF.validation
        guest = module.remote_client.RemoteClient(
            address, login.image_ssh_user, pkey=key, ssh_key_type=login.ssh_key_type
        )
        # The image already serves /www on port 80.
        pages = f"mkdir /run/www; printf {first_id} >/www/index.html; printf {first_id + 1} >/run/www/index.html"
        guest.exec_command(f"sudo sh -ec '{pages}; busybox httpd -p 81 -h /run/www </dev/null >/dev/null 2>&1'")

    def no_udp_server(address: str, first_id: int) -> None:
        """The tests that send UDP are excluded."""

    base = module.LoadBalancerBaseTestWithCompute
    base._install_start_webserver, base._validate_udp_server = staticmethod(serve), staticmethod(no_udp_server)


def _read(jobs: queue.SimpleQueue[str]) -> None:
    """Standard input closes when nines dies, even of SIGKILL. This process leads a group, with the tests' pings."""
    for line in sys.stdin:
        jobs.put(line)
    os.killpg(os.getpid(), signal.SIGKILL)


def _run() -> None:
    jobs: queue.SimpleQueue[str] = queue.SimpleQueue()
    threading.Thread(target=_read, args=(jobs,), daemon=True).start()
    # What a test prints must not mix with the messages.
    messages = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)

    def send(**message: object) -> None:
        print(json.dumps(message), file=messages, flush=True)

    job: dict[str, Any] = {}
    result = _Result(send, "")
    if prefix := os.environ.get("NINES_TEMPEST_PREFIX"):
        # Reading an option loads the configuration, so a bad one fails here rather than in every class.
        _ = importlib.import_module("tempest.config").CONF.resource_name_prefix
        _mark_projects(prefix, os.environ["NINES_TEMPEST_PROJECTS"], lambda: job["keep"] or result.failed)
        _unplug_disabled_routers_at_once()
    send(event="ready")
    while True:
        job = json.loads(jobs.get())
        module, _, name = job["group"].rpartition(".")
        if prefix and module.startswith("octavia_tempest_plugin."):
            _adapt_octavia(prefix)
        case = getattr(importlib.import_module(module), name)
        result = _Result(send, job["group"])
        unittest.TestSuite(case(method) for method in job["methods"]).run(result)
        send(event="ready")


if __name__ == "__main__":
    {"list": _list, "run": _run}[sys.argv[1]]()
