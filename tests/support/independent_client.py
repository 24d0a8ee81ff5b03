"""A second client for checking a drill's figures. It shares no code with the prober or with the outage arithmetic."""

import contextlib
import http.client
import itertools
import json
import math
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

REQUESTS = {
    "read": ("keystone", "/v3/auth/catalog", 2),
    "compute-read": ("nova", "/v2.1/servers?limit=1", 5),
    "network-read": ("neutron", "/v2.0/networks?limit=1", 5),
}
"""Probe -> (service, path, deadline in seconds) of the same request."""
INTERVAL_S = 0.7


@contextlib.contextmanager
def polling(api, names):
    """Yields probe -> [(start, time of the response)]. That time is infinite for a request that failed or was late."""
    context = ssl.create_default_context(cafile=api.ca_file)

    def request(service, path, timeout, headers, body=None):
        address = urlsplit(api.endpoints[service]).netloc
        with contextlib.closing(http.client.HTTPSConnection(address, timeout=timeout, context=context)) as connection:
            connection.request("POST" if body else "GET", path, body, headers)
            response = connection.getresponse()
            response.read()
            return response

    domain = {"name": api.domain}
    user = {"name": api.username, "password": api.password, "domain": domain}
    identity = {"methods": ["password"], "password": {"user": user}}
    auth = {"identity": identity, "scope": {"project": {"name": api.project, "domain": domain}}}
    login = request("keystone", "/v3/auth/tokens", 60, {"Content-Type": "application/json"}, json.dumps({"auth": auth}))
    assert login.status == 201
    headers = {"X-Auth-Token": login.headers["X-Subject-Token"]}
    seen, stop, sent = {name: [] for name in names}, threading.Event(), []

    def once(name):
        service, path, deadline = REQUESTS[name]
        start, end = time.monotonic(), math.inf
        with contextlib.suppress(OSError, http.client.HTTPException):
            if request(service, path, deadline, headers).status == 200:
                end = time.monotonic()
        seen[name].append((start, end if end - start <= deadline else math.inf))

    def schedule():
        for name in itertools.cycle(names):
            if stop.wait(INTERVAL_S / len(names)):
                return
            sent.append(pool.submit(once, name))

    with ThreadPoolExecutor(64) as pool:
        scheduler = pool.submit(schedule)
        try:
            yield seen
        finally:
            stop.set()
            scheduler.result()
    for each in sent:
        each.result()


def longest_outage(requests, since, until):
    """The longest time for which the client kept sending requests while none of them was answered."""
    ordered = sorted(each for each in requests if since <= each[0] <= until)
    longest = 0.0
    for index, (first, _) in enumerate(ordered):
        answered = math.inf
        for start, end in ordered[index:]:
            if start >= answered:
                break
            answered = min(answered, end)
            # A request that is answered before the next one starts was served, however long ago the last one failed.
            if answered > start + INTERVAL_S:
                longest = max(longest, start - first)
    return longest


def drill_times(folder):
    """(the fault, the end of probing) on this machine's monotonic clock."""
    steps = map(json.loads, (folder / "faults.jsonl").read_text().splitlines())
    times = {step["what"]: step["time"] for step in steps}
    return times["inject"], times["stop"]
