"""The client side of the protocol between Galera member agents, on port 9200 (`galera_member.py`)."""

import json
import threading
import urllib.request

from fournines.services.galera.onhost.galera_rule import State

CONFIG = "/etc/fournines/galera-member.json"
PORT = 9200
LOST = "/run/mysqld/galera-lost"
"""Names of the members that an operator gave up with `nines lost`. Removed once a primary component exists again."""


def configuration() -> tuple[str, str, dict[str, str]]:
    """(own name, own address, all members' addresses by name, in order of preference)."""
    with open(CONFIG, encoding="utf-8") as file:
        config = json.load(file)
    return config["name"], config["members"][config["name"]], config["members"]


def fetch_state(address: str, timeout: float = 1.0) -> State | None:
    """The state of the member at that address; None if it does not respond in time."""
    try:
        with urllib.request.urlopen(f"http://{address}:{PORT}/state", timeout=timeout) as response:
            return State.from_dict(json.load(response))
    except (OSError, ValueError, TypeError, AttributeError):
        return None


def fetch_states(members: dict[str, str], name: str, mine: State) -> dict[str, State | None]:
    """The states of all members, fetched in parallel. A lost member that does not respond is omitted."""
    states: dict[str, State | None] = {name: mine}

    def fetch(other: str, address: str) -> None:
        states[other] = fetch_state(address)

    threads = [threading.Thread(target=fetch, args=item) for item in members.items() if item[0] != name]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    try:
        with open(LOST, encoding="utf-8") as file:
            lost = set(file.read().split())
    except FileNotFoundError:
        lost = set[str]()
    return {other: states.get(other) for other in members if states.get(other) or other not in lost}
