"""What the members of a Galera cluster say to each other, on port 9200 (`galera_member.py`)."""

import json
import threading
import urllib.request

from fournines.services.galera.onhost.galera_rule import State

CONFIG = "/etc/fournines/galera-member.json"
PORT = 9200
LOST = "/run/mysqld/galera-lost"
"""Names of members that are off and do not come back soon, as an operator has said. Until there is a cluster again."""


def configuration() -> tuple[str, str, dict[str, str]]:
    """(own name, own address, all members' addresses by name, in order of preference)."""
    with open(CONFIG, encoding="utf-8") as file:
        config = json.load(file)
    return config["name"], config["members"][config["name"]], config["members"]


def ask(address: str, timeout: float = 1.0) -> State | None:
    """What the member at that address says of itself; None when it does not answer in time."""
    try:
        with urllib.request.urlopen(f"http://{address}:{PORT}/state", timeout=timeout) as answer:
            return State.heard(json.load(answer))
    except (OSError, ValueError, TypeError, AttributeError):
        return None


def ask_all(members: dict[str, str], name: str, mine: State) -> dict[str, State | None]:
    """Everybody's state, asked at the same time. Who is silent and lost is left out."""
    states: dict[str, State | None] = {name: mine}

    def one(other: str, address: str) -> None:
        states[other] = ask(address)

    threads = [threading.Thread(target=one, args=item) for item in members.items() if item[0] != name]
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
