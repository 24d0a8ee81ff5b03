"""Exits 0, with the reason, if a new ceph.conf would lead this host's clients to another cluster than their data's.

ceph_same_cluster.py own|external FSID MON_HOST
"""

import configparser
import sys

CONF = "/etc/ceph/ceph.conf"
EXTERNAL = "# An external Ceph.\n"
"""The first line of such a ceph.conf."""


def blocker(text: str, kind: str, fsid: str, mon_host: str) -> str:
    conf = configparser.ConfigParser(interpolation=None, strict=False)
    conf.read_string(text)
    now = conf.get("global", "fsid", fallback=fsid)
    if now != fsid:
        # A ceph.conf that nines did not write is no reason to refuse a first deployment of its own Ceph.
        moved = kind == "external" or text.startswith(EXTERNAL)
        return f"the hosts use the Ceph cluster {now}; its data cannot be moved to {fsid}" if moved else ""
    old, new = set(conf.get("global", "mon_host", fallback=mon_host).split(",")), set(mon_host.split(","))
    # A majority of new monitors can elect a leader before any of them has heard of the existing cluster.
    if kind == "own" and old - new and 2 * len(new - old) > len(new):
        return f"{len(new - old)} of {len(new)} monitors would be at new addresses, and could form an empty cluster"
    return ""


def main() -> int:
    try:
        with open(CONF, encoding="utf-8") as file:
            found = blocker(file.read(), *sys.argv[1:])
    except (OSError, configparser.Error):
        return 1
    print(found)
    return 0 if found else 1


if __name__ == "__main__":
    sys.exit(main())
