"""Prints the Ceph users that exist with another key than the cloud's, and exits 0 if there is one.

ceph_foreign_users.py ENTITY=SHA256...   SHA256 is the digest of the key that the cloud would give that user
"""

import hashlib
import sys

from fournines.services.ceph.onhost.ceph_client import Cluster


def main(*words: str) -> int:
    wanted = dict(word.split("=") for word in words)
    with Cluster() as cluster:
        have = {each["entity"]: each["key"] for each in cluster.must("auth ls")["auth_dump"]}
    foreign = [name for name in wanted.keys() & have if hashlib.sha256(have[name].encode()).hexdigest() != wanted[name]]
    for name in sorted(foreign):
        print(f"the Ceph user {name} was not created by nines; a new key would lock out its clients")
    return 0 if foreign else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
