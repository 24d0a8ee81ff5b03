"""An OCF resource agent for one systemd unit. `agents.py` appends the call of `main`, with the unit's defaults.

The plain monitor follows the unit's state. A unit that is starting or restarting counts as running, so neither
`systemctl restart` nor a daemon that waits for its database is a failure. For the same reason `start` does not wait
long: Pacemaker begins no fencing while an action is in flight.

The deep monitor (OCF_CHECK_LEVEL=10) also asks whether the daemon serves. It blames the daemon only while everything
in `needs` responds, and only after `patience` failures in a row.
"""

import contextlib
import os
import subprocess
import sys
import time

SUCCESS, FAILED, UNIMPLEMENTED, NOT_INSTALLED, MISCONFIGURED, NOT_RUNNING = 0, 1, 3, 5, 6, 7
START_WAIT_S = 3.0
REQUEST_TIMEOUT_S = 10.0
NEED_TIMEOUT_S = 3.0
MAX_RESTARTS = 5
"""Automatic restarts by systemd, with no successful deep monitor in between, that count as a failure."""
PARAMETERS = {
    "unit": ("string", "The systemd unit. Disable it, so that only Pacemaker starts it."),
    "url": (
        "string",
        "Deep monitor: an http:// URL that must return a status below 500, or an address as in needs that must "
        "respond. HOSTNAME stands for this host's name.",
    ),
    "broker_port": ("string", "Deep monitor: the daemon must have a connection to this port of a message broker."),
    "needs": (
        "string",
        "Deep monitor: what the daemon cannot serve without, separated by spaces. Each entry is mysql://HOST:PORT "
        "or amqp://HOST:PORT, with further HOST:PORT after commas. While one is down, the monitor succeeds.",
    ),
    "patience": ("integer", "The number of consecutive failed deep monitors that count as a failure."),
}


def systemctl(*words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(["systemctl", *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)


def fail(code: int, reason: str) -> int:
    """Pacemaker shows this line in `crm_mon`."""
    print(f"ocf-exit-reason:{' '.join(reason.split())[:200]}", file=sys.stderr)
    return code


def responds(need: str, timeout: float = NEED_TIMEOUT_S) -> bool:
    """Whether any server of one entry of `needs` sends something. A hung server still accepts connections."""
    import socket

    scheme, _, servers = need.partition("://")
    for server in servers.split(","):
        host, _, port = server.rpartition(":")
        with contextlib.suppress(OSError), socket.create_connection((host, int(port)), timeout) as connection:
            if scheme == "mysql":
                # The fifth byte is the protocol version, or 255 for an error such as too many connections.
                if connection.recv(5)[4:] == b"\n":
                    return True
                continue
            # A broker with TLS answers this with an alert.
            connection.sendall(b"AMQP\0\0\x09\x01")
            if connection.recv(1):
                return True
    return False


def http_problem(url: str) -> str:
    import http.client
    import socket
    from urllib.parse import urlsplit

    parts = urlsplit(url.replace("HOSTNAME", socket.gethostname()))
    # From the loopback address, which also reaches a drained server.
    connection = http.client.HTTPConnection(parts.netloc, timeout=REQUEST_TIMEOUT_S, source_address=("127.0.0.1", 0))
    try:
        connection.request("GET", parts.path or "/")
        status = connection.getresponse().status
    except (OSError, http.client.HTTPException) as error:
        return f"GET {parts.geturl()}: {error}"
    finally:
        connection.close()
    return f"GET {parts.geturl()}: status {status}" if status >= 500 else ""


def broker_problem(unit: str, port: int) -> str:
    """The broker closes the connections of a hung daemon when their heartbeats stop."""
    from fournines.services.openstack.common.onhost.connected import disconnected

    return f"no connection to port {port} of a broker" if disconnected(port, [unit]) else ""


class Agent:
    def __init__(self, settings: "dict[str, str]") -> None:
        self.settings = settings
        self.unit = settings["unit"]
        self._record = os.path.join(os.environ.get("HA_RSCTMP", "/run/resource-agents"), f"fournines-{self.unit}")

    def state(self) -> "dict[str, str]":
        shown = systemctl("show", "--property=LoadState,ActiveState,Job,NRestarts", "--", self.unit)
        if shown.returncode:
            sys.exit(fail(FAILED, f"systemctl show: {shown.stderr}"))
        return dict(line.split("=", 1) for line in shown.stdout.splitlines())

    def validate(self) -> int:
        settings = self.settings
        if not settings["patience"].isdigit() or not (settings["broker_port"] or "0").isdigit():
            return fail(MISCONFIGURED, "patience and broker_port must be whole numbers")
        for need in (
            *settings["needs"].split(),
            *(it for it in settings["url"].split() if not it.startswith("http://")),
        ):
            scheme, _, servers = need.partition("://")
            if scheme not in ("mysql", "amqp") or not all(it.rpartition(":")[2].isdigit() for it in servers.split(",")):
                return fail(MISCONFIGURED, f"{need} is neither mysql://HOST:PORT nor amqp://HOST:PORT")
        if (loaded := self.state()["LoadState"]) != "loaded":
            return fail(NOT_INSTALLED, f"{self.unit} is {loaded}")
        return SUCCESS

    def start(self) -> int:
        if invalid := self.validate():
            return invalid
        self._forget()
        if (started := systemctl("start", "--no-block", "--", self.unit)).returncode:
            return fail(FAILED, started.stderr)
        end = time.monotonic() + START_WAIT_S
        while running(state := self.state()):
            if state["ActiveState"] == "active" or time.monotonic() > end:
                return SUCCESS
            time.sleep(1)
        return fail(FAILED, f"{self.unit} did not start: see journalctl -u {self.unit}")

    def stop(self) -> int:
        # At a shutdown the unit's own stop job waits for Pacemaker's, which waits for this one.
        stopped = systemctl("stop", "--job-mode=ignore-dependencies", "--", self.unit)
        self._forget()
        return fail(FAILED, f"{self.unit} still runs: {stopped.stderr}") if running(self.state()) else SUCCESS

    def monitor(self) -> int:
        state = self.state()
        if not running(state):
            return NOT_RUNNING
        return self._deep(state) if os.environ.get("OCF_CHECK_LEVEL", "0") not in ("", "0") else SUCCESS

    def _deep(self, state: "dict[str, str]") -> int:
        restarts, active = int(state["NRestarts"]), state["ActiveState"] == "active"
        failures, healthy_at = 0, 0
        with contextlib.suppress(OSError, ValueError), open(self._record, encoding="ascii") as file:
            failures, healthy_at = map(int, file.read().split())
        looping = restarts - healthy_at >= MAX_RESTARTS
        problem = f"systemd has restarted it {restarts} times" if looping else self._problem() if active else ""
        if problem and all(map(responds, self.settings["needs"].split())):
            failures += 1
        elif problem or active:
            failures, healthy_at = 0, restarts
        failed = problem and failures >= max(1, int(self.settings["patience"]))
        os.makedirs(os.path.dirname(self._record), exist_ok=True)
        with open(self._record, "w", encoding="ascii") as file:
            # Pacemaker hears only of changed results, and a failure can expire while other actions delay the recovery.
            file.write(f"{0 if failed else failures} {healthy_at}\n")
        return fail(FAILED, f"{self.unit} does not serve: {problem}") if failed else SUCCESS

    def _problem(self) -> str:
        url, port = self.settings["url"], self.settings["broker_port"]
        if url and not url.startswith("http://"):
            return "" if responds(url, REQUEST_TIMEOUT_S) else f"no response from {url}"
        return (url and http_problem(url)) or (port and broker_problem(self.unit, int(port)))

    def _forget(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self._record)


def running(state: "dict[str, str]") -> bool:
    """With a queued job, an inactive unit is about to start."""
    return state["ActiveState"] not in ("inactive", "failed") or bool(state["Job"])


def meta_data(name: str, defaults: "dict[str, str]") -> int:
    from html import escape

    def described(long: str, short: str) -> str:
        return f'<longdesc lang="en">{escape(long)}</longdesc>\n<shortdesc lang="en">{escape(short)}</shortdesc>'

    print('<?xml version="1.0"?>\n<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">')
    print(f'<resource-agent name="{name}" version="1.0">\n<version>1.0</version>')
    print(described(f"Runs {name} as a systemd unit. The monitor of depth 10 also checks that it serves.", name))
    print("<parameters>")
    for key, (kind, text) in PARAMETERS.items():
        content = f'<content type="{kind}" default="{escape(defaults[key])}"/>'
        print(f'<parameter name="{key}">\n{described(text, key)}\n{content}\n</parameter>')
    print("</parameters>\n<actions>")
    print('<action name="start" timeout="120s"/>\n<action name="stop" timeout="180s"/>')
    print('<action name="monitor" timeout="120s" interval="5s" depth="0"/>')
    print('<action name="monitor" timeout="120s" interval="30s" depth="10"/>')
    print('<action name="validate-all" timeout="20s"/>\n<action name="meta-data" timeout="5s"/>')
    print("</actions>\n</resource-agent>")
    return SUCCESS


def main(name: str, defaults: "dict[str, str]") -> int:
    action = "".join(sys.argv[1:2])
    if action == "meta-data":
        return meta_data(name, defaults)
    agent = Agent({key: os.environ.get(f"OCF_RESKEY_{key}", default) for key, default in defaults.items()})
    actions = {"start": agent.start, "stop": agent.stop, "monitor": agent.monitor, "validate-all": agent.validate}
    if action in actions:
        return actions[action]()
    print(f"usage: {name} {'|'.join(actions)}|meta-data")
    return SUCCESS if action in ("usage", "help") else UNIMPLEMENTED
