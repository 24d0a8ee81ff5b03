import os
import queue
import signal
import subprocess
import sys
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from fournines.programs import on_host
from fournines.services.openstack.common.onhost.work_markers import mark_requests
from fournines.services.openstack.patches.onhost.in_flight import mark_balancer_requests, mark_nova_threads
from fournines.services.recovery.onhost.recovery_agent import report

ID = str(uuid.UUID(int=7))
DAEMON = f"""
from types import SimpleNamespace as Object
class RPCServer:
    def _on_incoming(self, incoming): input("queued\\n")
    def _process_incoming(self, incoming): input("running\\n"); raise ValueError
mark_rpc(Object(RPCServer=RPCServer))
incoming = [Object(message={{"args": {{"volume": {{"id": "{ID}"}}, "password": "secret"}}}})]
RPCServer()._on_incoming(incoming)
try: RPCServer()._process_incoming(incoming)
except ValueError: input("failed\\n")
marked(lambda guest: input("thread\\n"))(Object(_obj_uuid="{ID}"))
"""


def in_unit(proc, pid, unit):
    (proc / "1").mkdir()
    (proc / "1/cgroup").write_text(f"0::/system.slice/{unit}.service\n")
    (proc / "1/fd").symlink_to(f"/proc/{pid}/fd")


def test_a_request_is_visible_until_it_ends_or_its_process_dies(tmp_path):
    argv = [sys.executable, "-c", on_host("in_flight.py") + DAEMON]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as daemon:
        in_unit(tmp_path, daemon.pid, "cinder-volume")
        try:
            for step, ids in ((b"queued", [ID]), (b"running", [ID]), (b"failed", []), (b"thread", [ID])):
                assert daemon.stdout.readline().strip() == step
                daemon.send_signal(signal.SIGSTOP)
                assert report(tmp_path) == {"cinder": {"ids": ids, "post_ages": [], "untracked": []}}
                if step != b"thread":
                    daemon.send_signal(signal.SIGCONT)
                    daemon.stdin.write(b"\n")
        finally:
            daemon.kill()
    assert report(tmp_path)["cinder"]["ids"] == []


def test_a_task_of_nova_33_is_visible_while_it_waits_for_the_executor(tmp_path):
    in_unit(tmp_path, os.getpid(), "nova-compute")
    utils = SimpleNamespace(spawn_on=lambda executor, *call: executor.submit(*call))
    mark_nova_threads(utils)
    free, guest = threading.Event(), SimpleNamespace(_obj_uuid=ID)
    with ThreadPoolExecutor(1) as executor:
        executor.submit(free.wait)
        build = utils.spawn_on(executor, lambda _: report(tmp_path)["nova"]["ids"], guest)
        queued = report(tmp_path)["nova"]["ids"]
        free.set()
    assert (queued, build.result()) == ([ID], [ID])
    with pytest.raises(RuntimeError, match="after shutdown"):
        utils.spawn_on(executor, print, guest)
    assert report(tmp_path)["nova"]["ids"] == []


def test_a_load_balancer_change_is_visible_until_its_thread_asks_for_the_next(tmp_path):
    in_unit(tmp_path, os.getpid(), "octavia-api")
    helper, request = SimpleNamespace(queue=queue), {"type": "lb_create", "info": {"id": ID}}
    mark_balancer_requests(helper)
    requests = helper.queue.Queue()
    requests.put(request, timeout=1)
    assert requests.get(timeout=1) == request
    assert report(tmp_path)["octavia"]["ids"] == [ID]
    with pytest.raises(helper.queue.Empty):
        requests.get(timeout=0)
    assert report(tmp_path)["octavia"]["ids"] == []


@pytest.mark.parametrize(("method", "ids", "posts"), [("GET", [], 0), ("PUT", [ID], 0), ("POST", [ID], 1)])
def test_only_http_requests_that_change_something_are_marked(tmp_path, method, ids, posts):
    in_unit(tmp_path, os.getpid(), "glance-api")
    application = mark_requests(lambda *_: report(tmp_path)["glance"])
    during = application({"REQUEST_METHOD": method, "PATH_INFO": f"/v2/images/{ID}/file"}, None)
    assert (during["ids"], len(during["post_ages"])) == (ids, posts)
    assert report(tmp_path)["glance"] == {"ids": [], "post_ages": [], "untracked": ["glance-api"]}
