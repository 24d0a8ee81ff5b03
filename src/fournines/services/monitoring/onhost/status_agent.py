"""`status_agent.py ADDRESS PORT CONFIG RUNNER` runs this host's checks for the status exporters.

    /ping     {fingerprint, uptime, clock}; starts no process
    /checks   the same with `results`, once a run has just ended. Until then it starts or awaits one

No request chooses what runs. The fingerprint changes when a daemon starts or stops, or a network card's link does.
"""

import contextlib
import glob
import hashlib
import json
import math
import os
import re
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from typing import Any

from fournines.commands import capture

SHARED_S = 10.0
"""For this long, one run serves all exporters."""
_PATIENCE = 3
"""Multiplies each check's timeout, since a busy host must not look like a broken one."""


class Agent:
    def __init__(self, config: str, runner: str) -> None:
        self._config, self._runner = Path(config), runner
        self._units: list[str] = json.loads(self._config.read_text())["units"]
        self._running = threading.Lock()
        self._latest: tuple[float, dict[str, Any]] = (-math.inf, {})

    def ping(self) -> "dict[str, Any]":
        # /proc/uptime would be that of a container's machine.
        booted = int(Path("/proc/1/stat").read_text().rpartition(")")[2].split()[19]) / os.sysconf("SC_CLK_TCK")
        uptime = time.clock_gettime(time.CLOCK_BOOTTIME) - booted
        return {"fingerprint": self._fingerprint(), "uptime": uptime, "clock": time.time()}

    def checks(self) -> "dict[str, Any]":
        ended, results = self._latest
        if time.monotonic() - ended < SHARED_S:
            return {**self.ping(), "results": results}
        if self._running.acquire(blocking=False):
            threading.Thread(target=self._run, daemon=True).start()
        return self.ping()

    def _fingerprint(self) -> str:
        parts: list[str] = []
        with contextlib.suppress(OSError):
            parts += (os.readlink(at) for it in self._units for at in glob.glob(f"/run/systemd/units/invocation:{it}"))
            parts += ((it.parent / "carrier_changes").read_text() for it in Path("/sys/class/net").glob("*/device"))
        return hashlib.sha256(" ".join(sorted(parts)).encode()).hexdigest()[:16]

    def _run(self) -> None:
        results: dict[str, Any] = {"fingerprint": self._fingerprint()}
        try:
            config = json.loads(self._config.read_text())
            self._units = config["units"]
            checks = {name: {**it, "timeout": it["timeout"] * _PATIENCE} for name, it in config["checks"].items()}
            request = json.dumps({"op": "look", "resources": [], "checks": checks, "limit": 30, "ramp": 25})
            done = capture("nice", "-n4", sys.executable, "-IS", self._runner, stdin=request, timeout=120)
            results["checks"] = json.loads(done.stdout.splitlines()[-1])["result"]["checks"]
            results["certificates"] = {name: _leaf(path) for name, path in config["certificates"].items()}
        except (OSError, ValueError, LookupError, subprocess.TimeoutExpired) as error:
            results["error"] = f"cannot run the health checks: {error!r}"
        finally:
            self._latest = time.monotonic(), results
            self._running.release()


def _leaf(path: str) -> str:
    """The file's first certificate, without the key."""
    with contextlib.suppress(OSError, IndexError):
        return re.findall("-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----", Path(path).read_text())[0]
    return ""


def main(address: str, port: str, config: str, runner: str) -> None:
    agent = Agent(config, runner)

    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def do_GET(self) -> None:
            body = json.dumps(agent.checks() if self.path == "/checks" else agent.ping()).encode()
            with contextlib.suppress(OSError):
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + body)

    ThreadingTCPServer.allow_reuse_address = ThreadingTCPServer.daemon_threads = True
    ThreadingTCPServer((address, int(port)), Handler).serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
