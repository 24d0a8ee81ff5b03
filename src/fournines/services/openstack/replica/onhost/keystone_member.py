"""One controller of a primary or standby region: its state in files, and its calls to the other controllers.

The daemon and the commands of `nines` each have an object for the same files.
"""

import contextlib
import fcntl
import http.client
import json
import ssl
import sys
import time
from collections.abc import Generator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from fournines.atomic import write_atomic
from fournines.commands import output_of
from fournines.services.openstack.replica.onhost import keystone_copy
from fournines.services.openstack.replica.onhost.keystone_primary_rule import Report, Verdict, verdict

FOLDER = "/var/lib/fournines/keystone-replica"
PERMIT = "/run/keystone-replica/primary"
"""Holds the term in which this host's Keystone serves. Without the file it answers 503."""
REPORT_S, COPY_S, DRAIN_S = 3.0, 300.0, 30.0
_CONNECT_S = 10.0
FAILURES = (OSError, ValueError, TypeError, KeyError, EOFError, http.client.HTTPException)


def _number(path: Path, default: int) -> int:
    try:
        return int(path.read_text())
    except FileNotFoundError:
        return default


class Member:
    """`settings`: see `services/openstack/replica/service.py`."""

    def __init__(self, settings: "dict[str, Any]") -> None:
        self.settings = settings
        self.term: int = settings["term"]
        self.primary: bool = settings["primary"]
        self.folder, self._permit = Path(settings["folder"]), Path(settings["permit"])
        self.copy = self.folder / "copy"
        self._tls = ssl.create_default_context(cafile=settings["authorities"])

    @contextlib.contextmanager
    def locked(self, name: str = "lock") -> Generator[None]:
        with (self.folder / name).open("w") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    def report(self) -> Report:
        term = max(self.term, _number(self.folder / "term", 0))
        return Report(term, _number(self.folder / "copied", -1), _number(self._permit, -1) == term)

    def hear(self, *reports: Report) -> None:
        """Records their terms. If one is later, returns only once this host's Keystone has finished its requests."""
        with self.locked():
            own = self.report()
            if (term := max(each.term for each in (own, *reports))) > _number(self.folder / "term", 0):
                write_atomic(self.folder / "term", str(term))
            if (copied := max(each.copied for each in (own, *reports))) > own.copied:
                write_atomic(self.folder / "copied", str(copied))
            if _number(self._permit, term) < term:
                self._permit.unlink()
                print(f"superseded by the promotion to term {term}: Keystone stops serving", flush=True)
                self._drain()

    def _drain(self) -> None:
        """Keystone closes each connection after one request."""

        def clients() -> "set[str]":
            found = output_of("ss", "-Htn", "state", "established", "src", self.settings["keystone"])
            return {line.split()[-1] for line in found.splitlines()}

        waiting, until = clients(), time.monotonic() + DRAIN_S
        while waiting and time.monotonic() < until:
            time.sleep(0.1)
            waiting &= clients()

    def permit(self) -> bool:
        """Lets this host's Keystone serve, unless it is superseded."""
        with self.locked():
            own = self.report()
            if self.primary and own.term == self.term and not own.serving:
                write_atomic(self._permit, str(self.term))
        return self.report().serving

    def _call(self, address: str, path: str, timeout: float) -> bytes:
        """Every request carries this member's report. Raises one of FAILURES."""
        port, connect_s = self.settings["port"], min(timeout, _CONNECT_S)
        connection = http.client.HTTPSConnection(address, port, timeout=connect_s, context=self._tls)
        with contextlib.closing(connection):
            connection.connect()
            connection.sock.settimeout(timeout)
            headers = {"Authorization": f"Bearer {self.settings['token']}"}
            connection.request("POST", path, json.dumps(self.report()), headers)
            response = connection.getresponse()
            body = response.read()
        if response.status != http.HTTPStatus.OK:
            raise ValueError(body[:300].decode(errors="replace"))
        return body

    def exchange(self, addresses: Sequence[str], timeout: float = REPORT_S) -> "dict[str, Report]":
        """The reports of those that responded."""

        def ask(address: str) -> "Report | None":
            with contextlib.suppress(*FAILURES):
                return Report(*json.loads(self._call(address, "/report", timeout)))
            return None

        with ThreadPoolExecutor(len(addresses) + 1) as pool:
            found = {address: it for address, it in zip(addresses, pool.map(ask, addresses), strict=True) if it}
        self.hear(*found.values())
        return found

    def decide(self) -> "Verdict | None":
        """One round with all other controllers. None on the standby."""
        siblings, others = self.settings["siblings"], self.settings["others"]
        heard = self.exchange([*siblings, *others])
        if not self.primary:
            return None
        near, far = ([heard[each] for each in addresses if each in heard] for addresses in (siblings, others))
        if (found := verdict(self.term, self.report(), near, far, len(others))) == "serving":
            self.permit()
        return found

    def give_copy(self) -> bytes:
        """The siblings learn of it first, since from now on the standby can be promoted."""
        if not self.primary:
            sys.exit("it is not the primary")
        with self.locked("copy.lock"):
            copy = keystone_copy.take(self.term, self.settings["restore_marker"])
        if self.report().copied < self.term:
            self.hear(Report(self.term, self.term, serving=False))
            self.exchange(self.settings["siblings"])
        return copy

    def pull(self, addresses: Sequence[str]) -> str:
        """Stores a copy from the first of these that gives a valid one. Returns why none did, else nothing."""
        why = "no controller of the primary responds"
        with self.locked("copy.lock"):
            for address in addresses:
                began, admin = time.time(), self.settings["admin_project"]
                try:
                    copy = self._call(address, "/copy", COPY_S)
                    keystone_copy.store(self.copy, copy, began, term=self.term, admin_project=admin)
                except (*FAILURES, SystemExit) as error:
                    why = f"{address}: {error}"
                else:
                    why = ""
                    break
            write_atomic(self.folder / "error", why)
        return why

    def facts(self) -> "dict[str, Any]":
        copy, error = keystone_copy.header(self.copy, self.term), self.folder / "error"
        return {
            **self.report()._asdict(),
            "deployed_term": self.term,
            "primary": self.primary,
            "taken": copy and copy["taken"],
            "age": copy and time.time() - copy["taken"],
            "version": copy and copy["version"],
            "error": error.read_text() if error.exists() else "",
        }
