"""Reads a JSON list of [URL, body or null], and prints the list of the JSON responses."""

import json
import sys
import urllib.request


def send(url: str, body: object) -> object:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"})  # noqa: S310 - on this host
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=10) as response:
        return json.loads(response.read() or "null")


if __name__ == "__main__":
    try:
        print(json.dumps([send(*each) for each in json.load(sys.stdin)]))
    except OSError as error:
        sys.exit(str(error))
