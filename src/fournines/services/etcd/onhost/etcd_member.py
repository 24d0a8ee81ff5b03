"""Rejoins an etcd member that has lost its data directory, and reconciles the member list with the cloud file.

    etcd_member.py start FILE           ExecStartPre of etcd.service: writes the initial cluster to `environment`
    etcd_member.py check|forget < FILE  `check` exits 1 if the cluster has members that FILE lacks or lists with another
                                        address; `forget` removes the former and updates the latter

FILE is JSON; see `_member` in `fournines.services.etcd.service`.

etcd rejects a known member that returns with an empty store, because it might contradict its earlier votes. The
cluster must remove it and add it as a new member, which needs quorum. A member cannot tell alone whether a cluster
exists: members without a store report an empty member list on the peer port, and bootstrap when all others do too.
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
    """A client for the given members (name -> address)."""

    def __init__(self, config: Data, members: dict[str, str]) -> None:
        context = ssl.create_default_context(cafile=config["authority"])
        context.load_cert_chain(config["certificate"])
        secure = urllib.request.HTTPSHandler(context=context)
        self._client = urllib.request.build_opener(urllib.request.ProxyHandler({}), secure)
        self._members = members
        self._ports: tuple[int, int] = config["port"], config["peer_port"]

    def member_list(self) -> list[Data]:
        """The member list from any one member, with or without quorum; empty if all report that no cluster exists.
        Raises OSError if an unreachable member might know of one."""
        unreachable: list[str] = []
        for name, address in self._members.items():
            try:
                with self._client.open(f"https://{address}:{self._ports[1]}/members", timeout=3) as response:
                    members = json.load(response)
            except (OSError, ValueError) as error:
                unreachable.append(f"{name}: {error}")
                continue
            # A member that has published client URLs has served.
            if any(member.get("clientURLs") for member in members):
                return members
        if unreachable:
            raise OSError(f"cannot determine whether a cluster exists: {', '.join(unreachable)}")
        return []

    def membership_call(self, action: str, **body: object) -> list[Data]:
        """Calls the membership API, which needs quorum, and returns the resulting member list. Raises OSError."""
        error = OSError("no other members")
        for name, address in self._members.items():
            url = f"https://{address}:{self._ports[0]}/v3/cluster/member/{action}"
            try:
                with self._client.open(url, json.dumps(body).encode(), timeout=5) as response:
                    return json.load(response)["members"]
            except (OSError, ValueError) as caught:
                error = OSError(f"{name}: {caught}")
        raise error


class EmptyMemberList(http.server.BaseHTTPRequestHandler):
    """Reports an empty member list."""

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"[]")

    def log_message(self, format: str, *args: object) -> None:
        pass


def name_of(member: Data, members: dict[str, str]) -> str | None:
    """The member's name in `members` (name -> address), or None. An unstarted member has no name, only an address."""
    if member.get("name") in members:
        return member["name"]
    return next((name for name, address in members.items() if address in addresses(member)), None)


def addresses(member: Data) -> set[str]:
    """The hosts of the member's peer URLs."""
    return {url.split("//")[-1].rpartition(":")[0] for url in member["peerURLs"]}


def register(cluster: Cluster, name: str, address: str, port: int) -> list[Data]:
    """Registers this member unless it is registered and unstarted, and returns the member list; empty if no cluster
    exists. Raises OSError while the others are unreachable or lack quorum."""
    member_list = cluster.member_list()
    mine = [member for member in member_list if name_of(member, {name: address})]
    if not member_list or (mine and not any(member.get("clientURLs") for member in mine)):
        return member_list
    for member in mine:
        cluster.membership_call("remove", ID=str(member["id"]))
    return cluster.membership_call("add", peerURLs=[f"https://{address}:{port}"])


def start(config: Data) -> None:
    if glob.glob(f"{config['store']}/member/wal/*.wal"):
        return
    declared, name, port = config["members"], config["name"], config["peer_port"]
    cluster = Cluster(config, {other: declared[other] for other in declared if other != name})
    secure = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    secure.load_cert_chain(config["certificate"])
    with http.server.ThreadingHTTPServer((declared[name], port), EmptyMemberList) as server:
        # Handshake in each connection's own thread: otherwise one silent client blocks all others.
        server.socket = secure.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        print(
            "no data directory: will join when the other members have quorum, or bootstrap if none has data. If a "
            "majority has lost its data, reset the rest too (etcd holds only locks): systemctl stop etcd && "
            f"rm -r {config['store']} && systemctl start etcd",
            flush=True,
        )
        while True:
            try:
                members = register(cluster, name, declared[name], port)
                break
            except OSError as error:
                print(f"waiting for the other members: {error}", flush=True)
                time.sleep(0.5)
        server.shutdown()
    if members:
        # A rejected start leaves a partial data directory.
        shutil.rmtree(config["store"], ignore_errors=True)
        peers = [f"{name_of(each, declared) or each['name']}={each['peerURLs'][0]}" for each in members]
    else:
        peers = [f"{other}=https://{address}:{port}" for other, address in declared.items()]
    state = "existing" if members else "new"
    with open(config["environment"], "w", encoding="utf-8") as file:
        file.write(f"ETCD_INITIAL_CLUSTER={','.join(peers)}\nETCD_INITIAL_CLUSTER_STATE={state}\n")


def reconcile(config: Data, *, execute: bool) -> list[str]:
    """Members that are undeclared or have an outdated address; empty without quorum. With `execute`, removes or
    updates them, and raises OSError if that fails."""
    try:
        cluster = Cluster(config, config["members"])
        members = cluster.membership_call("list", linearizable=True)
    except OSError:
        return []
    undeclared = [member for member in members if name_of(member, config["members"]) is None]
    for member in undeclared if execute else ():
        cluster.membership_call("remove", ID=member["ID"])
    declared = config["members"]
    moved = [each for each in members if declared.get(each.get("name"), "") not in {"", *addresses(each)}]
    for member in moved if execute else ():
        cluster.membership_call(
            "update", ID=member["ID"], peerURLs=[f"https://{declared[member['name']]}:{config['peer_port']}"]
        )
    return [member.get("name") or member["peerURLs"][0] for member in (*undeclared, *moved)]


def main() -> int:
    if sys.argv[1] == "start":
        with open(sys.argv[2], encoding="utf-8") as file:
            start(json.load(file))
        return 0
    found = reconcile(json.load(sys.stdin), execute=sys.argv[1] == "forget")
    print(", ".join(found))
    return 1 if found and sys.argv[1] == "check" else 0


if __name__ == "__main__":
    sys.exit(main())
