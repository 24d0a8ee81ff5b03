"""uWSGI when its application fails to load, hangs, or dies during a response."""

from __future__ import annotations

import http.client
import os
import secrets
import shlex
import ssl
import time
from typing import Any
from urllib.parse import urlsplit

import pytest
from openstack.exceptions import ConflictException
from running_lab import RunningLab

from fournines.errors import HostError
from fournines.model.cloud import ALIVE
from fournines.services.openstack.common.uwsgi import uwsgi_ini, uwsgi_unit

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

FOLDER = "/run/test-uwsgi"
PORT = 19009
"""Not used by any service."""
WORKING_APP = "def application(environ, start_response):\n    start_response('200 OK', [])\n    return [b'']\n"


@pytest.mark.parametrize(("application", "code"), [("raise OSError('no database')\n", 22), (WORKING_APP, 124)])
def test_a_server_exits_if_its_application_cannot_load(lab: RunningLab, application: str, code: int):
    """Otherwise it returns 500 forever, for example after one slow database query at Cinder's start.

    Exit 124 means that `timeout` stopped a working server.
    """
    ini = uwsgi_ini(wsgi_file=f"{FOLDER}/app.py", address="127.0.0.1", port=9, processes=1, threads=1)
    script = (
        f"mkdir -p {FOLDER}; cd {FOLDER}; printf %s {shlex.quote(ini)} > app.ini; "
        f"printf %s {shlex.quote(application)} > app.py; timeout -s INT 15 uwsgi_python3 --ini app.ini"
    )
    try:
        with pytest.raises(HostError) as failed:
            lab.on("c1", "sh", "-c", script)
        assert f"exit {code}" in str(failed.value), failed.value
    finally:
        lab.on("c1", "rm", "-r", FOLDER)


HUNG = """
import os, signal, subprocess, time, urllib.request

def ask(path, seconds):
    with urllib.request.urlopen("http://127.0.0.1:%d" + path, timeout=seconds) as answer:
        return answer.status

server = subprocess.Popen(["uwsgi_python3", "--ini", "app.ini"], start_new_session=True)
try:
    end = time.monotonic() + 60
    while True:
        try:
            print("alive", ask("%s", 5))
            break
        except OSError:
            assert time.monotonic() < end
            time.sleep(0.2)
    for path in ("/", "%s"):
        try:
            print("answers", path, ask(path, 3))
        except TimeoutError:
            print("silent", path)
finally:
    os.killpg(server.pid, signal.SIGKILL)
"""


def test_a_server_with_all_threads_hung_fails_its_liveness_check(lab: RunningLab):
    """uWSGI answers the check without the application, but only while a thread is free."""
    ini = uwsgi_ini(wsgi_file=f"{FOLDER}/app.py", address="127.0.0.1", port=PORT, processes=1, threads=1)
    application = "import time\n\n\ndef application(environ, start_response):\n    time.sleep(600)\n"
    written = f"printf %s {shlex.quote(ini)} > app.ini; printf %s {shlex.quote(application)} > app.py"
    program = shlex.quote(HUNG % (PORT, ALIVE, ALIVE))
    try:
        output = lab.on("c1", "sh", "-ec", f"mkdir -p {FOLDER}; cd {FOLDER}; {written}; python3 -c {program}")
        assert output.splitlines() == ["alive 200", "silent /", f"silent {ALIVE}"]
    finally:
        lab.on("c1", "rm", "-r", FOLDER)


# Fails to load once, as at boot when a dependency is not up yet.
FAILS_ONCE_APP = f"""import pathlib
before = pathlib.Path("{FOLDER}/before")
if not before.exists():
    before.touch()
    raise OSError("no etcd")
{WORKING_APP}"""


def test_a_server_that_failed_to_load_is_restarted_at_once(lab: RunningLab):
    """The unit's wait for the first response must end with the server, or it delays the restart by 100 s."""
    name = "nines-test-api"
    ini = uwsgi_ini(wsgi_file=f"{FOLDER}/app.py", address="127.0.0.1", port=PORT, processes=1, threads=1)
    unit = uwsgi_unit(name, user="keystone", ini_path=f"{FOLDER}/app.ini")
    files = {f"{FOLDER}/app.ini": ini, f"{FOLDER}/app.py": FAILS_ONCE_APP, f"/run/systemd/system/{name}.service": unit}
    written = "; ".join(f"printf %s {shlex.quote(text)} > {path}" for path, text in files.items())
    try:
        lab.on("c1", "sh", "-c", f"mkdir -p {FOLDER}; {written}; chown -R keystone {FOLDER}")
        lab.on("c1", "sh", "-c", f"systemctl daemon-reload; systemctl start --no-block {name}")
        end = time.monotonic() + 60
        while (state := lab.on("c1", "systemctl", "show", "-P", "ActiveState", name).strip()) != "active":
            assert time.monotonic() < end, state
            time.sleep(0.5)
        output = lab.on("c1", "journalctl", "-u", name, "-o", "cat", "--no-pager")
        assert "no etcd" in output, "the first start must fail"
        assert f"the server on 127.0.0.1:{PORT} has exited" in output
    finally:
        stop = f"systemctl stop {name}; rm -r {FOLDER} /run/systemd/system/{name}.service; systemctl daemon-reload"
        lab.on("c1", "sh", "-c", stop)


MIB = 1 << 20
SIZE = 48 * MIB
"""Larger than all buffers between the server and a client that does not read."""


def test_a_client_detects_a_truncated_download_when_the_server_dies(lab: RunningLab, sdk: Any):
    """The server's kernel closes the connection normally, so only Content-Length reveals the truncation."""
    image = sdk.image.create_image(name="nines-test", data=secrets.token_bytes(SIZE), disk_format="raw")
    try:
        place = urlsplit(str(sdk.image.get_endpoint()))
        context = ssl.create_default_context(cafile=str(lab.state.vault().ca_file))
        link = http.client.HTTPSConnection(place.hostname or "", place.port, timeout=60, context=context)
        link.request("GET", f"/v2/images/{image.id}/file", headers={"X-Auth-Token": sdk.auth_token})
        response = link.getresponse()
        assert response.status == 200
        response.read(MIB)
        for host in lab.cloud.services["glance"].hosts:
            lab.on(host.name, "systemctl", "kill", "--signal=KILL", "glance-api.service")
        with pytest.raises((http.client.IncompleteRead, OSError)):
            response.read()
        link.close()
    finally:
        lab.wait_healthy()
        remove(sdk, image)


def remove(sdk: Any, image: Any) -> None:
    """Retry the deletion: Ceph keeps a killed client's watch on the image for half a minute."""
    end = time.monotonic() + 120
    while True:
        try:
            sdk.image.delete_image(image)
            return
        except ConflictException:
            assert time.monotonic() < end
            time.sleep(2)
