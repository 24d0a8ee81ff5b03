"""This host's members of OVN's two Raft clusters."""

import re

from fournines.services.ovn.onhost.ovsdb import Server

CONFIG = "/etc/fournines/ovn-db.json"
STORE, RUN = "/var/lib/ovn-db", "/run/ovn-db"
DATABASES = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}


def local(name: str) -> Server:
    return Server(f"{RUN}/{name}.sock")


def control(name: str, command: str, *arguments: str) -> str:
    return Server(f"{RUN}/{name}.ctl").call(f"cluster/{command}", DATABASES[name], *arguments)


class Status:
    """The parsed output of `cluster/status`. Server IDs are abbreviated."""

    def __init__(self, text: str) -> None:
        fields = dict(re.findall(r"^([A-Z][\w ]+): (.*)$", text, re.MULTILINE))
        self.own: str = fields["Server ID"].split()[0]
        self.summary = f"{fields['Status']}, {fields['Role']}"
        self.election_ms = int(fields["Election timer"].split()[0])
        self.servers: dict[str, str] = dict(re.findall(r"^ +\S+ \((\w+) at ssl:([\d.]+):\d+\)", text, re.MULTILINE))
        """ID -> address."""
        self.leads = fields["Leader"] == "self"
        leader = self.servers.get(self.own if self.leads else fields["Leader"])
        self.leader = leader if fields["Status"] == "cluster member" else None
        """Its address; None without quorum."""
