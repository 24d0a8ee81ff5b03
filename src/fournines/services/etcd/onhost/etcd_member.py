"""Lets an etcd member that has lost its store join again, and has members forgotten that are no more.

    etcd_member.py start FILE           run by etcd.service before etcd: leaves in `environment` how a first start goes
    etcd_member.py check|forget < FILE  exits 1 when the cluster has members that are not in FILE, or have other
                                        addresses there; removes them, and tells all the addresses

FILE is JSON, see `_member` in `fournines.services.etcd.service`.

etcd lets nobody start with an empty store whom the others know with a full one: it might deny what it had agreed to. So
they remove it first, and add it as a new member; they can while a majority of them serves. Whether there is a cluster
nobody can tell alone: members without a store say so on etcd's own port, and begin a new one when all others do.
"""

import glob
import http.server
import json
import shutil
import ssl
import sys
import threading
import time
import urllib.request
from typing import Any

Data = dict[str, Any]


class Cluster:
    """What members say and do."""

    def __init__(self, config: Data, members: dict[str, str]) -> None:
        context = ssl.create_default_context(cafile=config["authority"])
        context.load_cert_chain(config["certificate"])
        secure = urllib.request.HTTPSHandler(context=context)
        self._client = urllib.request.build_opener(urllib.request.ProxyHandler({}), secure)
        self._members = members
        self._ports: tuple[int, int] = config["port"], config["peer_port"]

    def known(self) -> list[Data]:
        """Members as one of these knows them, with or without a majority; none where all say that there is no cluster
        yet. Raises OSError when one of them must be heard first."""
        silent: list[str] = []
        for name, address in self._members.items():
            try:
                with self._client.open(f"https://{address}:{self._ports[1]}/members", timeout=3) as answer:
                    members = json.load(answer)
            except (OSError, ValueError) as error:
                silent.append(f"{name}: {error}")
                continue
            # Who has told its clients' address has served.
            if any(member.get("clientURLs") for member in members):
                return members
        if silent:
            raise OSError(f"is there a cluster? {', '.join(silent)}")
        return []

    def agree(self, what: str, **body: object) -> list[Data]:
        """Members after a change, or a question, to which a majority agrees. Raises OSError."""
        error = OSError("there is nobody else")
        for name, address in self._members.items():
            url = f"https://{address}:{self._ports[0]}/v3/cluster/member/{what}"
            try:
                with self._client.open(url, json.dumps(body).encode(), timeout=5) as answer:
                    return json.load(answer)["members"]
            except (OSError, ValueError) as caught:
                error = OSError(f"{name}: {caught}")
        raise error


class Empty(http.server.BaseHTTPRequestHandler):
    """Knows no members."""

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"[]")

    def log_message(self, format: str, *args: object) -> None:
        pass


def name_of(member: Data, members: dict[str, str]) -> str | None:
    """Which of `members` (name -> address) it is; one that has not started yet has no name. None: none of them."""
    if member.get("name") in members:
        return member["name"]
    return next((name for name, address in members.items() if address in addresses(member)), None)


def addresses(member: Data) -> set[str]:
    """Where the others look for it."""
    return {url.split("//")[-1].rpartition(":")[0] for url in member["peerURLs"]}


def place(cluster: Cluster, name: str, address: str, port: int) -> list[Data]:
    """The cluster's members, a place for this one among them; none where there is no cluster yet. Raises OSError when
    the others cannot tell, or make that place, now."""
    known = cluster.known()
    mine = [member for member in known if name_of(member, {name: address})]
    if not known or (mine and not any(member.get("clientURLs") for member in mine)):
        return known
    for member in mine:
        cluster.agree("remove", ID=str(member["id"]))
    return cluster.agree("add", peerURLs=[f"https://{address}:{port}"])


def start(config: Data) -> None:
    if glob.glob(f"{config['store']}/member/wal/*.wal"):
        return
    declared, name, port = config["members"], config["name"], config["peer_port"]
    cluster = Cluster(config, {other: declared[other] for other in declared if other != name})
    secure = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    secure.load_cert_chain(config["certificate"])
    with http.server.ThreadingHTTPServer((declared[name], port), Empty) as server:
        # Each connection's handshake is left to its own thread: who says nothing would keep all others waiting.
        server.socket = secure.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        print(
            "no store: it joins when a majority of the others serves, or begins when none has one. Where most have "
            "lost theirs, have the rest begin anew too, for there are but locks in it: systemctl stop etcd && "
            f"rm -r {config['store']} && systemctl start etcd",
            flush=True,
        )
        while True:
            try:
                members = place(cluster, name, declared[name], port)
                break
            except OSError as error:
                print(f"waiting for the other members: {error}", flush=True)
                time.sleep(0.5)
        server.shutdown()
    if members:
        # A start that was refused leaves half a store.
        shutil.rmtree(config["store"], ignore_errors=True)
        peers = [f"{name_of(each, declared) or each['name']}={each['peerURLs'][0]}" for each in members]
    else:
        peers = [f"{other}=https://{address}:{port}" for other, address in declared.items()]
    state = "existing" if members else "new"
    with open(config["environment"], "w", encoding="utf-8") as file:
        file.write(f"ETCD_INITIAL_CLUSTER={','.join(peers)}\nETCD_INITIAL_CLUSTER_STATE={state}\n")


def forget(config: Data, *, really: bool) -> list[str]:
    """Members that are not declared, or not with their address; none where no majority answers. Raises OSError when
    that cannot be changed."""
    try:
        cluster = Cluster(config, config["members"])
        members = cluster.agree("list", linearizable=True)
    except OSError:
        return []
    gone = [member for member in members if name_of(member, config["members"]) is None]
    for member in gone if really else ():
        cluster.agree("remove", ID=member["ID"])
    declared = config["members"]
    moved = [each for each in members if declared.get(each.get("name"), "") not in {"", *addresses(each)}]
    for member in moved if really else ():
        cluster.agree("update", ID=member["ID"], peerURLs=[f"https://{declared[member['name']]}:{config['peer_port']}"])
    return [member.get("name") or member["peerURLs"][0] for member in (*gone, *moved)]


def main() -> int:
    if sys.argv[1] == "start":
        with open(sys.argv[2], encoding="utf-8") as file:
            start(json.load(file))
        return 0
    found = forget(json.load(sys.stdin), really=sys.argv[1] == "forget")
    print(", ".join(found))
    return 1 if found and sys.argv[1] == "check" else 0


if __name__ == "__main__":
    sys.exit(main())
