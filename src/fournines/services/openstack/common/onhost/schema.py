"""Migrates, dumps and loads a service's schema with root's `mariadb` client.

    schema.py version PACKAGE                    print the cache key of a dump
    schema.py migrate SERVICE PACKAGE CONF COMMAND UPGRADE [SCHEMA>COPY...] SCHEMA...
                                                 as the user SERVICE, run COMMAND and make the copies if the databases
                                                 are empty, else run UPGRADE; record the version. Unless CONF is `-`,
                                                 its database URLs lose their query timeouts and bypass the proxy
    schema.py save SERVICE SCHEMA...             print a dump, if the schema was just created from empty databases
    schema.py load SERVICE PACKAGE SCHEMA...     load a dump from standard input; exit 3 if the databases are not empty

Versions are recorded in the table fournines.migration. DDL is not transactional, so the version is `filling` while
empty databases are being populated. A later run that finds that value drops and recreates them.
"""

import base64
import configparser
import gzip
import os
import re
import subprocess
import sys

from fournines.commands import capture

FILLING = "filling"
NOT_EMPTY = 3
TABLE = (
    "CREATE DATABASE IF NOT EXISTS fournines; CREATE TABLE IF NOT EXISTS fournines.migration"
    " (service VARCHAR(64) PRIMARY KEY, version VARCHAR(128) NOT NULL, fresh BOOLEAN NOT NULL DEFAULT FALSE);"
)


def program(*argv: str, stdin: bytes = b"", env: "dict[str, str] | None" = None) -> bytes:
    done = subprocess.run(argv, input=stdin, capture_output=True, check=False, env={**os.environ, **(env or {})})
    if done.returncode:
        sys.exit(f"{argv[0]}: {(done.stderr or done.stdout).decode(errors='replace').strip()[-1500:]}")
    return done.stdout


def sql(text: str) -> list[str]:
    done = capture("mariadb", "-N", "-B", stdin=text)
    for _ in range(9):
        # Galera reports a write conflict as a deadlock, which the client must retry.
        if "ERROR 1213 " in done.stderr:
            done = capture("mariadb", "-N", "-B", stdin=text)
    if done.returncode:
        sys.exit(f"mariadb: {done.stderr.strip()[-1500:]}")
    return done.stdout.split("\n")[:-1]


def version_of(package: str) -> str:
    return program("dpkg-query", "-W", "-f", "${Version}", package).decode()


def recorded_version(service: str) -> str:
    if not sql("SELECT 1 FROM information_schema.tables WHERE table_schema = 'fournines' AND table_name = 'migration'"):
        return ""
    return "".join(sql(f"SELECT version FROM fournines.migration WHERE service = '{service}'"))


def record_version(service: str, version: str, fresh: bool) -> None:
    # Only if the table is missing: even DDL that changes nothing aborts concurrent writes to it.
    if not sql("SELECT 1 FROM information_schema.tables WHERE table_schema = 'fournines' AND table_name = 'migration'"):
        sql(TABLE)
    sql(f"REPLACE INTO fournines.migration VALUES ('{service}', '{version}', {fresh})")


def tables(schemas: list[str]) -> int:
    names = ", ".join(f"'{schema}'" for schema in schemas)
    return int(sql(f"SELECT count(*) FROM information_schema.tables WHERE table_schema IN ({names})")[0])


def begin_fresh_install(service: str, schemas: list[str]) -> bool:
    """Whether this is a fresh installation. If so, the databases are empty and marked as `filling` on return."""
    if recorded_version(service) == FILLING:
        sql("".join(f"DROP DATABASE {each}; CREATE DATABASE {each} CHARACTER SET utf8mb3;" for each in schemas))
    elif recorded_version(service) or tables(schemas):
        return False
    record_version(service, FILLING, fresh=False)
    return True


def migration_environment(conf: str, member: str) -> "dict[str, str]":
    """Environment variables that override the database URLs in `conf`: no query timeouts, and the address `member` in
    place of the proxy, which ends all sessions to a member that fails two health checks."""
    if conf == "-":
        return {}

    def direct(url: str) -> str:
        return re.sub(r"&(read|write)_timeout=[^&]*", "", url).replace("@127.0.0.1:", f"@{member}:")

    parser = configparser.RawConfigParser(strict=False)
    with open(conf) as file:
        parser.read_file(file)
    return {
        f"OS_{section.upper()}__CONNECTION": direct(parser[section]["connection"])
        for section in parser.sections()
        if "connection" in parser[section]
    }


def migrate(service: str, package: str, conf: str, command: str, upgrade: str, *words: str) -> None:
    fresh = begin_fresh_install(service, [word for word in words if ">" not in word])
    member = sql("SELECT @@bind_address")[0]
    as_service = ("su", "-s", "/bin/sh", service, "-c", command if fresh else upgrade)
    sys.stdout.buffer.write(program(*as_service, env=migration_environment(conf, member)))
    for source, copy in (word.split(">") for word in words if ">" in word):
        # Including the rows, since one of them holds the schema's version.
        if fresh:
            program("mariadb", copy, stdin=program("mariadb-dump", "--single-transaction", source))
    record_version(service, version_of(package), fresh)


def save(service: str, *schemas: str) -> None:
    if "".join(sql(f"SELECT fresh FROM fournines.migration WHERE service = '{service}'")) == "1":
        # The target is empty. Each DDL statement briefly stalls the whole cluster, so omit the unnecessary ones.
        bare = ("--skip-comments", "--skip-add-drop-table", "--skip-add-locks", "--skip-disable-keys")
        dump = program("mariadb-dump", *bare, "--single-transaction", "--databases", *schemas)
        print(base64.b64encode(gzip.compress(dump, 9, mtime=0)).decode())


def load(service: str, package: str, *schemas: str) -> None:
    dump = gzip.decompress(base64.b64decode(sys.stdin.read()))
    if not begin_fresh_install(service, list(schemas)):
        sys.exit(NOT_EMPTY)
    program("mariadb", stdin=dump)
    record_version(service, version_of(package), fresh=False)


def version(package: str) -> None:
    print(package, version_of(package), sql("SELECT VERSION()")[0].split()[0])


if __name__ == "__main__":
    verbs = {"version": version, "migrate": migrate, "save": save, "load": load}
    verbs[sys.argv[1]](*sys.argv[2:])
