"""A controller's power loss while a second client logs in twice and lists servers once a second.

It tells a slow failover from a lack of CPU: it prints each daemon's CPU before the fault and during the outage.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Generator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import requests
from bench import row, run_drill

from fournines.cli.clouds import connect
from fournines.clients.prober.selection import admin_of

TIMEOUT_S, WINDOW_S = 30, 20

Sample = tuple[float, float]
"""A request's start, and its seconds until a good response; TIMEOUT_S if there was none."""


@contextlib.contextmanager
def second_client(api: Any) -> Generator[dict[str, list[Sample]]]:
    """Sends on a fixed schedule, whether or not the earlier requests were answered."""
    domain = {"name": api.domain}
    password = {"user": {"name": api.username, "password": api.password, "domain": domain}}
    scope = {"project": {"name": api.project, "domain": domain}}
    body = {"auth": {"identity": {"methods": ["password"], "password": password}, "scope": scope}}

    def send(method: str, service: str, path: str, **more: Any) -> requests.Response:
        origin = "/".join(api.endpoints[service].split("/")[:3])
        with requests.Session() as session:
            session.trust_env = False
            return session.request(method, origin + path, verify=api.ca_file, timeout=TIMEOUT_S, **more)

    def login() -> requests.Response:
        return send("POST", "keystone", "/v3/auth/tokens", json=body)

    token = login().headers["X-Subject-Token"]
    kinds: dict[str, Callable[[], requests.Response]] = {
        "login": login,
        "server list": lambda: send("GET", "nova", "/v2.1/servers/detail", headers={"X-Auth-Token": token}),
    }
    samples: dict[str, list[Sample]] = {kind: [] for kind in kinds}
    stop = threading.Event()

    def once(kind: str) -> None:
        start, ok = time.monotonic(), False
        with contextlib.suppress(requests.RequestException):
            ok = kinds[kind]().ok
        samples[kind].append((start, time.monotonic() - start if ok else TIMEOUT_S))

    def schedule() -> None:
        for kind in itertools.cycle(("login", "server list", "login")):
            if stop.wait(1 / 3):
                return
            pool.submit(once, kind)

    with ThreadPoolExecutor(3 * TIMEOUT_S) as pool:
        pool.submit(schedule)
        try:
            yield samples
        finally:
            stop.set()


def cores_by_unit(steps: Sequence[dict[str, Any]], start: float, window_s: float = WINDOW_S) -> Counter[str]:
    chosen = [step for step in steps if start < step["time"] <= start + window_s]
    seconds, used = sum(step["seconds"] for step in chosen), Counter[str]()
    for step in chosen:
        for name, share in {**step["busy"], "idle": step["idle"]}.items():
            used[name.rpartition("/")[2]] += share * step["seconds"] / seconds
    return used


def main(file: str, target: str = "vip") -> None:
    cloud, state, _ = connect(file)
    if cloud.provider != "lab":
        sys.exit("this benchmark needs a lab, since it does damage")
    with second_client(admin_of(cloud, state.vault())) as samples:
        report = run_drill(Path(file), "power-loss", "--target", target)
    events, steps = (
        [json.loads(line) for line in Path(report["results"], name).read_text().splitlines()]
        for name in ("faults.jsonl", "cores.jsonl")
    )
    fault = next(event["time"] for event in events if event["what"] == "inject")
    for probe in report["probes"]:
        if probe["name"] in ("token", "compute-read"):
            row(probe["name"], "15 s", "{lower_s:.2f} - {upper_s:.2f} s".format(**probe["failover"]))
    for kind, seen in samples.items():
        served = [start + seconds - fault for start, seconds in seen if start > fault and seconds < TIMEOUT_S]
        row(f"second client's first {kind}", "15 s", f"{min(served):.2f} s" if served else "none")
        row("  failed", "-", f"{sum(seconds >= TIMEOUT_S for _, seconds in seen)} of {len(seen)}")
    before, after = cores_by_unit(steps, fault - WINDOW_S), cores_by_unit(steps, fault)
    for unit in dict.fromkeys(("idle", *(name for name, _ in after.most_common(12)))):
        row(f"{unit}, {WINDOW_S} s before and after", "-", f"{before[unit]:.2f}, {after[unit]:.2f} cores")
    print(*report["notes"], report["results"], sep="\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
