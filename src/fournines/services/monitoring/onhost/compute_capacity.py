"""Prints {compute: {resource: [used, capacity without the largest host]}}, or {} if the database does not respond.

Placement's API would take two requests for each host.
"""

import configparser
import json
from importlib import import_module
from typing import Any
from urllib.parse import parse_qsl, urlsplit

_CLASSES = {"VCPU": ("vcpus", 1), "PCPU": ("pinned-cpus", 1), "MEMORY_MB": ("memory", 2**20)}
_QUERY = """SELECT c.name, (SELECT coalesce(sum(used), 0) FROM allocations WHERE resource_class_id = c.id), count(*),
sum((total - reserved) * allocation_ratio), max((total - reserved) * allocation_ratio)
FROM inventories JOIN resource_classes c ON c.id = resource_class_id GROUP BY c.id, c.name"""


def main() -> "dict[str, Any]":
    pymysql, config = import_module("pymysql"), configparser.ConfigParser(interpolation=None, strict=False)
    config.read("/etc/placement/placement.conf")
    try:
        url = urlsplit(config["placement_database"]["connection"])
        server = {"host": url.hostname, "port": url.port, "ssl_ca": dict(parse_qsl(url.query)).get("ssl_ca")}
        login = {"user": url.username, "password": url.password, "database": url.path[1:]}
        with pymysql.connect(**server, **login, connect_timeout=3, read_timeout=5) as link, link.cursor() as cursor:
            cursor.execute(_QUERY)
            rows = [(*_CLASSES[name], *figures) for name, *figures in cursor if name in _CLASSES]
    except (KeyError, pymysql.Error):
        return {}
    return {
        "compute": {
            name: [int(used) * unit, int(total - (largest if hosts > 1 else 0)) * unit]
            for name, unit, used, hosts, total, largest in rows
        }
    }


if __name__ == "__main__":
    print(json.dumps(main()))
