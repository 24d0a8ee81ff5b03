"""How backup, verification and restore scale with the database (see scripts/bench). Needs root.

    bench_backup.py [SMALL_MB LARGE_MB]

The hosts' own programs run against one private MariaDB of the lab's image, without Galera or a network. A size is that
of InnoDB's data and indexes. Rows resemble Nova's: a sequential key, an indexed random UUID, and a JSON document.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Generator
from dataclasses import dataclass
from pathlib import Path

from bench import row

from fournines.deploy import stages
from fournines.events import silent
from fournines.hosts.lab import image
from fournines.model import load
from fournines.ops.restore.archive import opened
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.backup.onhost.database_backup import DUMP
from fournines.state import age

TABLES = [f"nova.t{number}" for number in range(4)]
ROWS_PER_MB = 790
BATCH = 10_000
SERVER = """
cd "$1"; mkdir layer root data; mount -t tmpfs tmpfs layer; mkdir layer/upper layer/work
mount -t overlay overlay -o "lowerdir=$2,upperdir=layer/upper,workdir=layer/work" root
mount -t proc proc root/proc; mount --rbind /dev root/dev; mount --bind data root/var; cp "$3" root/usr/bin/age
exec chroot root bash -ec '
mkdir -p /var/tmp /var/lib/fournines; install -d -o mysql /run/mysqld /var/lib/mysql; touch /var/lib/fournines/restoring
options="--no-defaults --user=mysql --datadir=/var/lib/mysql"
mariadb-install-db $options >/var/server.log 2>&1
mariadbd $options --skip-networking --innodb-buffer-pool-size=256M --innodb-log-file-size=128M >>/var/server.log 2>&1 &
until mariadb -e "DO 1" 2>/dev/null; do kill -0 $! || { cat /var/server.log >&2; exit 1; }; sleep 1; done
echo ready; read -r'
"""
FILL = """INSERT INTO {table} SELECT seq, MD5(seq), NOW(), JSON_OBJECT('id', SHA2(seq, 256), 'host', SHA1(seq),
 'flavor', REPEAT(CONCAT('nova_object.data vcpus memory_mb ', LPAD(seq % 997, 3), ' '), 24))
 FROM nova.seq_{first}_to_{last};"""


@dataclass
class Cost:
    wall: float = 0
    cpu: float = 0
    """Of all processes, the servers included."""
    memory: float = 0
    """Peak resident MB of the program and its clients together."""
    scratch: float = 0
    """Peak resident MB of the scratch server."""


def descendants(pid: int) -> list[int]:
    with contextlib.suppress(OSError):
        children = map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())
        return [each for child in children for each in (child, *descendants(child))]
    return []


@dataclass
class Server:
    folder: Path
    pids: list[int]
    """unshare, the namespace's init, mariadbd."""

    def argv(self, *command: str) -> list[str]:
        enter = ["nsenter", f"--target={self.pids[1]}", "--mount", "--pid", "--net", "--root", "--wd"]
        return [*enter, "env", "-i", "PATH=/usr/sbin:/usr/bin", *command]

    def sql(self, text: str) -> str:
        return subprocess.check_output(self.argv("mariadb", "-N", "-B"), input=text, text=True)

    def cpu(self) -> float:
        ticks = Path(f"/proc/{self.pids[2]}/stat").read_text().split()[13:15]
        return sum(os.times()[:4]) + sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    @contextlib.contextmanager
    def measured(self, *, workstation: bool = False) -> Generator[Cost]:
        """`workstation`: this process does the work, so its memory counts."""
        cost, ended = Cost(), threading.Event()

        def sample() -> None:
            while not ended.wait(0.1):
                used = {False: 0.0, True: 0.0}
                for pid in {*descendants(os.getpid()), *[os.getpid()] * workstation} - {*self.pids}:
                    with contextlib.suppress(OSError):
                        stat = Path(f"/proc/{pid}/stat").read_text().split()
                        used[stat[1] == "(mariadbd)"] += int(stat[23]) * os.sysconf("SC_PAGESIZE") / 1e6
                cost.memory, cost.scratch = max(cost.memory, used[False]), max(cost.scratch, used[True])

        began, cpu = time.monotonic(), self.cpu()
        threading.Thread(target=sample, daemon=True).start()
        yield cost
        ended.set()
        cost.wall, cost.cpu = time.monotonic() - began, self.cpu() - cpu


@contextlib.contextmanager
def private_server(root: Path) -> Generator[Server]:
    with tempfile.TemporaryDirectory(prefix="bench-backup-", dir="/var/tmp") as folder:
        unshare = ["unshare", "--mount", "--pid", "--net", "--fork", "--kill-child"]
        argv = [*unshare, "sh", "-ec", SERVER, "sh", folder, root, shutil.which("age") or sys.exit("install age")]
        # Its init ends when standard input closes.
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            if not process.stdout or process.stdout.readline() != "ready\n":
                sys.exit("the private MariaDB did not start")
            yield Server(Path(folder), [process.pid, *descendants(process.pid)])


def fill(server: Server, megabytes: int) -> int:
    """Returns the number of rows."""
    count = megabytes * ROWS_PER_MB // len(TABLES)
    server.sql("CREATE DATABASE nova")
    for table in TABLES:
        server.sql(f"CREATE TABLE {table} (id INT PRIMARY KEY, uuid CHAR(36) UNIQUE, created_at DATETIME, spec TEXT)")
        for first in range(0, count, BATCH):
            server.sql(FILL.format(table=table, first=first + 1, last=min(count, first + BATCH)))
        server.sql(f"ANALYZE TABLE {table}")
    size = server.sql(
        "SELECT SUM(data_length + index_length) FROM information_schema.tables WHERE table_schema = 'nova'"
    )
    row(f"database of {count * len(TABLES)} rows", f"{megabytes} MB", f"{int(size) / 1e6:.0f} MB")
    return count * len(TABLES)


def checked(done: subprocess.CompletedProcess[str]) -> str:
    return sys.exit(done.stderr) if done.returncode else done.stdout


def measure(server: Server, megabytes: int) -> dict[str, Cost]:
    """Exits if a row is lost or changed."""
    rows, key, costs = fill(server, megabytes), age.seeded_identity(os.urandom(32)), dict[str, Cost]()
    checksums = f"CHECKSUM TABLE {', '.join(TABLES)}"
    before = server.sql(checksums)
    settings = {"cloud": "bench", "host": "c1", "folder": "/var/out", "databases": ["nova"], "reserve": 1 << 30}
    given = json.dumps({**settings, "recipients": [key.recipient], "signing_key": "bench"})

    def take(name: str, *words: str) -> str:
        argv = server.argv("python3", "-ISc", on_host("database_backup.py"), "-", "take", *words)
        with server.measured() as costs[name]:
            return checked(subprocess.run(argv, input=given, capture_output=True, text=True, check=False))

    take("backup")
    taken = json.loads(take("backup --verify", "verify"))
    row("  archive", "", f"{taken['bytes'] / 1e6:.0f} MB")
    server.sql(f"DROP TABLE {TABLES[0]}")
    with (
        server.measured(workstation=True) as costs["restore"],
        (server.folder / "data/out" / taken["name"]).open("rb") as file,
        opened(taken["name"], file, [key], server.folder) as archive,
    ):
        archive.dump.seek(0)
        argv = server.argv("python3", "-ISc", on_host("database_restore.py"), archive.manifest.sha256[DUMP], "nova")
        checked(subprocess.run(argv, stdin=archive.dump, capture_output=True, text=True, check=False))
    if (taken["verified"]["rows"], server.sql(checksums)) != (rows, before):
        sys.exit("the verified or restored rows differ from the original")
    for name, cost in costs.items():
        row(f"  {name}: wall, CPU", "", f"{cost.wall:.1f} s, {cost.cpu:.1f} s")
    return costs


def main(small_mb: int = 200, large_mb: int = 2000) -> None:
    cloud = load(Path(__file__).parents[1] / "clouds/lab.yaml", catalogue())
    root, costs = image.ensure(image.recipe(stages.packages(cloud)), silent), list[dict[str, Cost]]()
    for megabytes in (small_mb, large_mb):
        with private_server(root) as server:
            costs.append(measure(server, megabytes))
    for name, small in costs[0].items():
        large, aim = costs[1][name], f"{1.2 * large_mb / small_mb:g}"
        row(f"{name}: time ratio, wall, CPU", aim, f"{large.wall / small.wall:.1f}, {large.cpu / small.cpu:.1f}")
        row("  peak memory", "flat", f"{small.memory:.0f} MB, {large.memory:.0f} MB")
        if large.scratch:
            row("  peak memory of the scratch server", "flat", f"{small.scratch:.0f} MB, {large.scratch:.0f} MB")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
