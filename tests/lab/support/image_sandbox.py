"""Runs Debian's programs from a throwaway overlay of the lab's image, outside any lab."""

from __future__ import annotations

import subprocess
import tarfile
from collections.abc import Generator, Iterable
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from running_lab import REPOSITORY, wait_until

from fournines.deploy import stages
from fournines.events import silent
from fournines.hosts.lab import image, packages
from fournines.model import Cloud, load
from fournines.model.resources import Directory, File, Resource
from fournines.model.steps import Check, Command
from fournines.services import catalogue

_ENTER = """
cd "$1"; mount -t tmpfs tmpfs .; cd "$1"; mkdir upper work root
mount -t overlay overlay -o "lowerdir=$2,upperdir=upper,workdir=work" root
mount -t proc proc root/proc; mount --rbind /dev root/dev
exec chroot root bash -c 'echo ready; read -r'
"""
_ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8"}


def default_lab() -> Cloud:
    return load(REPOSITORY / "clouds/lab.yaml", catalogue())


def default_image() -> Path:
    """The default lab's image, which has every server. Needs the fixture `lab_state`."""
    return image.ensure(image.recipe(stages.packages(default_lab())), silent)


@dataclass(frozen=True)
class Sandbox:
    pid: int

    def path(self, inside: str) -> Path:
        return Path(f"/proc/{self.pid}/root{inside}")

    def write(self, inside: str, text: str) -> None:
        self.path(inside).parent.mkdir(parents=True, exist_ok=True)
        self.path(inside).write_text(text)

    def install(self, resources: Iterable[Resource]) -> None:
        """Writes the files and folders among these resources."""
        for each in resources:
            if isinstance(each, File):
                self.write(each.path, each.content)
            elif isinstance(each, Directory):
                self.path(each.path).mkdir(parents=True, exist_ok=True)
            else:
                continue
            self.path(each.path).chmod(each.mode)
            self.run("chown", f"{each.owner}:{each.group}", each.path)

    def unpack(self, image: Path, cache: Path, *names: str) -> None:
        """Adds the files of packages that the image lacks, without their maintainer scripts."""
        with tarfile.open(packages.repository(image, list(names), cache, silent)) as archive:
            archive.extractall(self.path("/srv/debs"), filter="data")
        unpack = "dpkg-deb --fsys-tarfile $it | tar -xC / --keep-directory-symlink"
        self.run("sh", "-ec", f"for it in /srv/debs/*.deb; do {unpack}; done")

    def command(self, *argv: str) -> list[str]:
        enter = ("nsenter", f"--target={self.pid}", "--mount", "--pid", "--net", "--root", "--wd")
        return ["env", "-i", *map("=".join, _ENVIRONMENT.items()), *enter, *argv]

    def attempt(self, *argv: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            self.command(*argv), input=stdin, capture_output=True, text=True, timeout=300, check=False
        )

    def run(self, *argv: str, stdin: str = "") -> str:
        done = self.attempt(*argv, stdin=stdin)
        assert done.returncode == 0, f"{argv[0]}: {done.stdout}{done.stderr}"
        return done.stdout

    def check(self, command: Check) -> subprocess.CompletedProcess[str]:
        assert isinstance(command, Command)
        return self.attempt(*command.argv, stdin=command.stdin)

    def start(self, name: str, command: str, ready: str) -> None:
        """Starts a shell command in the background, and waits until its output contains `ready`."""
        log = self.path(f"/var/log/{name}.log")
        log.write_text("")
        self.run("sh", "-c", f"({command}; echo ENDED) </dev/null >>/var/log/{name}.log 2>&1 &")
        wait_until(lambda: ready in log.read_text() or "ENDED" in log.read_text(), f"{name} to start", timeout=300)
        assert ready in log.read_text(), log.read_text()


@contextmanager
def sandbox(folder: Path, root: Path, private_address: str = "") -> Generator[Sandbox]:
    """All its processes end with it. It shares this machine's network, unless it has a `private_address`."""
    folder.mkdir(parents=True, exist_ok=True)
    network = f"ip link set lo up; ip address add {private_address}/32 dev lo" if private_address else ""
    unshare = ("unshare", "--mount", "--pid", "--fork", "--kill-child", *(["--net"] if network else []))
    argv = [*unshare, "sh", "-ec", network + _ENTER, "sh", folder, root]
    # Its init ends when standard input closes, which also happens if the tests are killed.
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        assert process.stdout.readline() == "ready\n"
        yield Sandbox(int(subprocess.check_output(["pgrep", "-P", str(process.pid)])))
