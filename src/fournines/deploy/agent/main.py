"""Reads one request, runs its operation and writes the response."""

from __future__ import annotations

import contextlib
import json
import os
import sys
import traceback
from collections.abc import Callable

from fournines.deploy.agent import forkserver
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.diagnose import diagnose
from fournines.deploy.agent.gather import look
from fournines.deploy.agent.machine import Data, Machine, Refusal, code_of, remedy_of
from fournines.deploy.agent.packages import upgrade
from fournines.deploy.agent.unit_actions import units
from fournines.deploy.agent.waits import run, wait
from fournines.deploy.agent.write import write

OPERATIONS: dict[str, Callable[[Machine, Data, Channel], Data]] = {
    "look": look,
    "write": write,
    "upgrade": upgrade,
    "units": units,
    "wait": wait,
    "run": run,
    "diagnose": diagnose,
}


def crash_response(error: Exception) -> Data:
    """Name the agent's innermost frame. Quotes the source line, since line numbers would be those of the bundle."""
    own = [frame for frame in traceback.extract_tb(error.__traceback__) if frame.filename.startswith("fournines/")]
    place = f"{own[-1].filename}, in {own[-1].name}: {own[-1].line}" if own else "unknown place"
    return {"error": f"the agent crashed: {type(error).__name__}: {error} ({place})", "code": "AGENT-CRASHED"}


def main() -> None:
    # Do not rely on the environment that ssh or nsenter sets.
    os.environ["PATH"] = os.environ.get("PATH", "/usr/bin:/bin") + ":/usr/local/sbin:/usr/sbin:/sbin"
    os.environ.update(LC_ALL="C.UTF-8", DEBIAN_FRONTEND="noninteractive", NEEDRESTART_SUSPEND="1")
    # Only systemd units decide what starts; update-rc.d fails on an image without runlevel links.
    os.environ["SYSTEMCTL_SKIP_SYSV"] = "1"
    os.environ.setdefault("HOME", "/root")
    os.umask(0o022)
    forkserver.start()
    channel = Channel(sys.stdout)
    try:
        request = json.loads(sys.stdin.buffer.read())
        machine = Machine(request.get("root") or os.environ.get("NINES_ROOT", ""))
        channel.send({"result": OPERATIONS[request["op"]](machine, request, channel)})
    except Refusal as error:
        channel.send({"error": str(error), "remedy": error.remedy, "code": error.code})
    except OSError as error:
        if remedy := remedy_of(error):
            text = f"{error.filename or 'writing'}: {error.strerror}"
            channel.send({"error": text, "remedy": remedy, "code": code_of(error)})
        else:
            channel.send(crash_response(error))
    except Exception as error:
        channel.send(crash_response(error))
    # Exit without joining threads that still wait for an unresponsive peer.
    with contextlib.suppress(OSError):
        sys.stdout.flush()
    os._exit(0)
