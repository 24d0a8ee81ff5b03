"""What uWSGI loads of an API, by the interpreter that runs the tests."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from fournines.services.openstack.patches import onhost

PROGRAM = Path(onhost.__path__[0], "application.py")
START = """
import gc, runpy, sys, types

sys.modules["uwsgi"] = types.SimpleNamespace(opt={opt!r})
application = runpy.run_path({program!r}, run_name="uwsgi_file_application")["application"]
"""


def load(file: Path, then: str, **more: str) -> subprocess.CompletedProcess[str]:
    opt = {name: value.encode() for name, value in {"application": str(file), **more}.items()}
    program = START.format(opt=opt, program=str(PROGRAM)) + then
    return subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60)


def test_an_application_is_loaded_without_looks_for_garbage_and_served_with_them(tmp_path: Path):
    file = tmp_path / "api"
    file.write_text(
        "import gc\n"
        "looks = gc.isenabled()\n"
        "kept = [[] for _ in range(10000)]\n"
        # As the scripts of OpenStack's packages do.
        "if __name__ != '__main__':\n"
        "    def application(environ, start_response): return [looks, len(kept)]\n"
    )
    then = (
        "assert application({}, None) == [False, 10000]\nassert gc.isenabled()\nassert gc.get_freeze_count() > 10000\n"
    )
    assert load(file, then).stderr == ""


def test_why_an_application_cannot_load_is_said(tmp_path: Path):
    """uWSGI then ends, and systemd starts it again."""
    file = tmp_path / "api"
    file.write_text("raise OSError('no database')\n")
    failed = load(file, "")
    assert failed.returncode == 1
    assert "OSError: no database" in failed.stderr


def test_an_application_answers_a_request_of_its_own_before_others_may_ask(tmp_path: Path):
    file = tmp_path / "api"
    file.write_text(
        "asked = []\n"
        "def application(environ, start_response):\n"
        "    body = environ['wsgi.input'].read(int(environ['CONTENT_LENGTH']))\n"
        "    asked.append((environ['REQUEST_METHOD'], environ['SCRIPT_NAME'], environ['PATH_INFO'], body))\n"
        "    start_response('401 Who', [])\n"
        "    return asked\n"
    )
    then = "assert application.__globals__['asked'] == [('POST', '', '/tokens', b'{\"a\": 1}')]\n"
    loaded = load(file, then, first='POST /tokens {"a": 1}')
    assert (loaded.stderr, loaded.stdout) == ("", "asked itself POST /tokens: 401 Who\n")


def test_an_application_serves_though_it_could_not_ask_itself(tmp_path: Path):
    """Such as without a token, when nobody gives one yet."""
    file = tmp_path / "api"
    file.write_text("def application(environ, start_response): return ['well']\n")
    loaded = load(file, "assert application({}, None) == ['well']\n", first="GET /all")
    assert loaded.stderr == ""
    assert loaded.stdout.startswith("asked itself GET /all: ")
