"""Exits 0 if each local daemon's reply to the admin socket command PREFIX has one of the VALUEs at KEY.

ceph_health.py PREFIX KEY VALUE[,VALUE...] SOCKET...
"""

import sys

from fournines.services.ceph.onhost.ceph_client import admin_socket


def main() -> int:
    prefix, key, values, *paths = sys.argv[1:]
    bad = 0
    for path in paths:
        try:
            seen = str(admin_socket(path, prefix).get(key))
        except (OSError, ValueError) as error:
            seen = str(error)
        good = seen in values.split(",")
        bad += not good
        print(f"{path.rsplit('/', 1)[-1].removesuffix('.asok')}: {seen}")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
