"""The WSGI loader that uWSGI runs, here under the tests' interpreter."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from fournines.programs import on_host

START = """
import gc, runpy, sys, types

GET = dict(REQUEST_METHOD="GET")
sys.modules["uwsgi"] = types.SimpleNamespace(opt={opt!r})
application = runpy.run_path({program!r}, run_name="uwsgi_file_application")["application"]
"""


def load(file: Path, then: str, **more: str) -> subprocess.CompletedProcess[str]:
    opt = {name: value.encode() for name, value in {"application": str(file), **more}.items()}
    loader = file.with_name("application.py")
    loader.write_text(on_host("application.py"))
    program = START.format(opt=opt, program=str(loader)) + then
    return subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60)


def test_garbage_collection_is_off_only_while_loading(tmp_path: Path):
    file = tmp_path / "api"
    file.write_text(
        "import gc\n"
        "collecting = gc.isenabled()\n"
        "kept = [[] for _ in range(10000)]\n"
        # Like the WSGI scripts in OpenStack's packages.
        "if __name__ != '__main__':\n"
        "    def application(environ, start_response): return [collecting, len(kept)]\n"
    )
    then = (
        "assert application(GET, None) == [False, 10000]\nassert gc.isenabled()\nassert gc.get_freeze_count() > 10000\n"
    )
    assert load(file, then).stderr == ""


def test_a_load_error_is_reported(tmp_path: Path):
    """uWSGI then exits, and systemd restarts it."""
    file = tmp_path / "api"
    file.write_text("raise OSError('no database')\n")
    failed = load(file, "")
    assert failed.returncode == 1
    assert "OSError: no database" in failed.stderr


def test_the_warm_up_request_precedes_serving(tmp_path: Path):
    file = tmp_path / "api"
    file.write_text(
        "requests = []\n"
        "def application(environ, start_response):\n"
        "    if environ['REQUEST_METHOD'] == 'GET': return requests\n"
        "    body = environ['wsgi.input'].read(int(environ['CONTENT_LENGTH']))\n"
        "    requests.append((environ['REQUEST_METHOD'], environ['SCRIPT_NAME'], environ['PATH_INFO'], body))\n"
        "    start_response('401 Unauthorized', [])\n"
        "    return requests\n"
    )
    then = "assert application(GET, None) == [('POST', '', '/tokens', b'{\"a\": 1}')]\n"
    loaded = load(file, then, first='POST /tokens {"a": 1}')
    assert loaded.stderr == ""
    assert loaded.stdout.endswith(" POST /tokens: 401 Unauthorized\n")


def test_the_application_serves_after_a_failed_warm_up(tmp_path: Path):
    """For example, when Keystone cannot issue a token yet."""
    file = tmp_path / "api"
    file.write_text("def application(environ, start_response): return ['ok']\n")
    loaded = load(file, "assert application(GET, None) == ['ok']\n", first="GET /all")
    assert loaded.stderr == ""
    assert " GET /all: " in loaded.stdout
