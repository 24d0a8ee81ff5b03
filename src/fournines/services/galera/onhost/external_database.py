"""Checks that an external MariaDB can hold this cloud's databases, and claims it.

    external_database.py obstacles < REQUEST    print each problem with its remedy; exit 0 only if there is one
    external_database.py claim < REQUEST        unless there is a problem, record that the server holds this cloud
    external_database.py claimed < REQUEST      exit 0 if there is no problem and that is recorded

REQUEST is built in `galera/external.py`. The claim is a row on the server and a file on this host. The row keeps a
second cloud from resetting this one's passwords; the file keeps this cloud from starting over on an empty server.
"""

import json
import re
import ssl
import sys
from collections.abc import Callable, Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

Request = dict[str, Any]
Query = Callable[..., list[Any]]
OWN_SCHEMA = "fournines"
_GRANT = re.compile(r"GRANT (.+?) ON (\*|`[^`]+`)\.\* TO (.*)")


def connect(request: Request) -> Query:
    context = request["authority"] and ssl.create_default_context(cadata=request["authority"])
    connection = import_module("pymysql").connect(
        host=request["address"],
        port=request["port"],
        user=request["user"],
        password=request["password"].encode(),
        ssl=context,
        connect_timeout=5,
        read_timeout=10,
        autocommit=True,
    )

    def query(statement: str, *values: object) -> list[Any]:
        with connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            return list(cursor.fetchall())

    return query


def server_problems(query: Query, request: Request) -> Iterator[str]:
    variables = dict[str, str](query("SHOW VARIABLES"))
    status = dict[str, str](query("SHOW STATUS"))
    if "innodb_snapshot_isolation" not in variables:
        yield f"is version {variables['version']}: use MariaDB 10.6.18, 10.11.8, 11.4.2 or a later release of these"
    # PyMySQL does not insist on TLS.
    if request["authority"] and not status.get("Ssl_cipher"):
        yield "does not offer TLS: enable it, or remove ca_file"
    if variables["read_only"] != "OFF":
        yield "is read-only: give the writer's address, or SET GLOBAL read_only = OFF"
    if variables.get("wsrep_on") == "ON" and status.get("wsrep_ready") != "ON":
        yield "is a Galera member that is not ready: restore its cluster's quorum"
    if variables["log_bin"] == "ON" and variables["log_bin_trust_function_creators"] != "ON":
        yield "would reject the triggers of Glance's migrations: set log_bin_trust_function_creators = ON"
    least, most = request["connections"]
    for name in ("max_connections", "max_user_connections"):
        if 0 < int(variables[name]) < least:
            yield f"has {name} = {variables[name]}, and idle daemons need up to {least}: set it to {most} for peak load"


def missing_grants(grants: list[str], schemas: list[str]) -> Iterator[str]:
    """The GRANT statements, without their account, that the output of SHOW GRANTS lacks."""
    held: dict[str, set[str]] = {}
    for found in filter(None, map(_GRANT.match, grants)):
        privileges = held.setdefault(found[2].strip("`"), set())
        privileges.update(found[1].split(", "), ["GRANT OPTION"] if " GRANT OPTION" in found[3] else [])

    def has(privilege: str, schema: str) -> bool:
        return privilege in held.get("*", ()) or privilege in held.get(schema, ())

    if not has("ALL PRIVILEGES", "*") and not has("CREATE USER", "*"):
        yield "CREATE USER ON *.* TO {}"
    if not has("ALL PRIVILEGES", "mysql") and not has("SELECT", "mysql"):
        yield "SELECT ON mysql.* TO {}"
    for schema in schemas:
        if not has("ALL PRIVILEGES", schema) or not has("GRANT OPTION", schema):
            yield f"ALL ON {schema}.* TO {{}} WITH GRANT OPTION"


def owner(query: Query) -> tuple[Any, ...] | None:
    """The name and id of the cloud that has claimed the server."""
    if query("SELECT 1 FROM information_schema.tables WHERE table_schema = %s AND table_name = 'owner'", OWN_SCHEMA):
        return next(iter(query("SELECT cloud, id FROM fournines.owner")), None)
    return None


def claim_problems(query: Query, request: Request) -> Iterator[str]:
    if claim := owner(query):
        if claim[1] != request["id"]:
            yield f"holds the cloud {claim[0]} of another state folder: use another server, or that state folder"
    elif Path(request["claimed"]).exists():
        yield "does not hold this cloud's data: restore the previous address, or copy all databases and accounts first"
    else:
        taken = query("SELECT schema_name FROM information_schema.schemata WHERE schema_name IN %s", request["schemas"])
        taken += query("SELECT user FROM mysql.user WHERE user IN %s", request["accounts"])
        if names := ", ".join(sorted({name for (name,) in taken})):
            yield f"already has databases or accounts named {names}: use another server, or drop them"


def problems(query: Query, request: Request) -> Iterator[str]:
    yield from server_problems(query, request)
    grants = [line for (line,) in query("SHOW GRANTS")]
    if missing := list(missing_grants(grants, [OWN_SCHEMA, *request["schemas"]])):
        account = "'{}'@'{}'".format(*query("SELECT CURRENT_USER()")[0][0].rsplit("@", 1))
        yield f"grants too little: {' '.join(f'GRANT {each.format(account)};' for each in missing)}"
    else:
        yield from claim_problems(query, request)


def claim(query: Query, request: Request) -> None:
    if not owner(query):
        query("CREATE DATABASE IF NOT EXISTS fournines")
        query("CREATE TABLE IF NOT EXISTS fournines.owner (one INT PRIMARY KEY, cloud TEXT NOT NULL, id TEXT NOT NULL)")
        query("INSERT INTO fournines.owner VALUES (1, %s, %s)", request["cloud"], request["id"])
    Path(request["claimed"]).touch()


def main(verb: str, request: Request) -> int:
    try:
        query = connect(request)
        found = list(problems(query, request))
        if not found and verb == "claim":
            claim(query, request)
        if not found and verb == "claimed" and not (owner(query) and Path(request["claimed"]).exists()):
            found = ["is not claimed yet"]
    except (OSError, import_module("pymysql").MySQLError) as error:
        found = [f"cannot be used as {request['user']}: {error}"]
    for problem in found:
        print(f"{request['address']}:{request['port']} {problem}")
    return int(bool(found) != (verb == "obstacles"))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], json.load(sys.stdin)))
