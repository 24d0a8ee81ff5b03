"""One run of Tempest: install, select, prepare, test, clean up.

STATE/tempest/TIME/       a run's results and logs (docs/prove/tempest.md); `latest` links to the newest
STATE/tempest/pending/    the ledgers of runs that are not cleaned up
STATE/tempest/private/    configuration with passwords, and Tempest's locks; removed when the tests end
"""

from __future__ import annotations

import contextlib
import json
import math
import os
import shutil
import signal
import threading
import time
from collections.abc import Callable, Generator
from dataclasses import dataclass
from pathlib import Path
from types import FrameType

from fournines.clients.tempest import cleanup, config, features, fixtures, install, ledger, settings
from fournines.clients.tempest.api import Api
from fournines.clients.tempest.results import Outcome, Result
from fournines.clients.tempest.selection import Selection, matcher, regex_of, select
from fournines.clients.tempest.workers import Launch, run_groups
from fournines.clients.verify.client import Client, clients, failures
from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.model.cloud import Cloud
from fournines.services.openstack.common.oslo import admin_password
from fournines.state import State, write_private

_REQUEST_TIMEOUT_S = 120
_TEST_TIMEOUT_S = 1800
_PINGS = r"^tempest\b.*\.scenario\.(?!test_dashboard|test_object_storage)"


@dataclass(frozen=True, slots=True)
class Request:
    selection: str = "smoke"
    """`smoke`, `api` or a regular expression."""
    concurrency: int | None = None
    """None: 2 in a lab, else 4."""
    admin: bool | None = None
    """Whether Tempest gets the administrator's password. None: only in a lab."""


def run(cloud: Cloud, state: State, request: Request, observer: Observer) -> Outcome:
    """The caller holds the cloud's lock. A failed test does not raise.

    Once tests are selected, SIGINT, SIGTERM and SIGHUP end the run with a cleanup and an outcome. A second signal ends
    the cleanup too; the next run completes it.
    """
    began = time.monotonic()
    root = state.folder / "tempest"
    shutil.rmtree(root / "private", ignore_errors=True)
    matcher(request.selection)
    real = cloud.profile.operator_hosts
    admin = not real if request.admin is None else request.admin
    with _signals_interrupt():
        installation = install.ensure(observer)
        selection = select(request.selection, installation.listing, cloud.services)
        if admin and features.has_guests(cloud) and selection.has(_PINGS) and not shutil.which("ping"):
            raise NinesError(
                "Tempest's scenario tests need ping on this machine",
                "apt-get install iputils-ping",
                code="TEMPEST-PREREQUISITE",
            )
        concurrency = min(request.concurrency or (4 if real else 2), len(selection.groups))
        with contextlib.closing(clients(cloud, state.vault(), math.inf, _REQUEST_TIMEOUT_S)()) as at:
            with _preparing():
                at.sdk.session.get_token()
            this = _Run(at, state, root, selection, admin, concurrency, _tolerant(observer))
            this.all(installation)
    finished = {each.id for each in this.results}
    outcome = Outcome(
        cloud=cloud.name,
        selection=request.selection,
        admin=admin,
        folder=this.folder,
        results=tuple(this.results),
        unfinished=tuple(each for each in selection.ids if each not in finished),
        leftovers=tuple(this.leftovers),
        interrupted=this.interrupted,
        seconds=time.monotonic() - began,
    )
    _store(outcome)
    return outcome


class _Run:
    def __init__(
        self,
        at: Client,
        state: State,
        root: Path,
        selection: Selection,
        admin: bool,
        concurrency: int,
        observer: Observer,
    ) -> None:
        self._at, self._api, self._vault = at, Api(at.cloud, at.sdk.session), state.vault()
        self._selection, self._admin, self._concurrency, self._observer = selection, admin, concurrency, observer
        self._private = root / "private"
        self._earlier = ledger.pending(root / "pending")
        self._ledger = ledger.create(root / "pending")
        self.folder = root / f"{time.strftime('%Y%m%dT%H%M%S')}-{self._ledger.prefix}"
        self.folder.mkdir(mode=0o700)
        (root / "latest").unlink(missing_ok=True)
        (root / "latest").symlink_to(self.folder.name)
        self.results: list[Result] = []
        self.leftovers: list[str] = []
        self.interrupted = False

    def all(self, installation: install.Installation) -> None:
        try:
            for test_id, reason in self._selection.excluded.items():
                self._record(Result(test_id, "excluded", reason))
            # What stays of an earlier run is reported as progress, and does not fail this one.
            for earlier in self._earlier:
                cleanup.clean(self._api, earlier, self._observer)
            environment = self._prepare()
            launch = Launch((*installation.worker, "run"), environment, self._private, self.folder / "workers.log")
            run_groups(self._selection.groups, launch, self._concurrency, self._record, self._observer)
        except KeyboardInterrupt:
            self._interrupt()
        finally:
            self._clean()

    def _interrupt(self) -> None:
        self.interrupted = True
        self._observer(Event("note", cleanup.STAGE, "interrupted; interrupt again to leave this to the next run"))

    def _clean(self) -> None:
        try:
            shutil.rmtree(self._private, ignore_errors=True)
            self.leftovers = cleanup.clean(self._api, self._ledger, self._observer)
        except KeyboardInterrupt:
            if self.interrupted:
                self.leftovers = [f"resources of {self._ledger.prefix}: the cleanup was interrupted"]
            else:
                self._interrupt()
                self._clean()

    def _record(self, result: Result) -> None:
        self.results.append(result)
        with open(self.folder / "results.jsonl", "a", encoding="utf-8") as file:
            file.write(json.dumps({**result.as_json(), "traceback": result.traceback}) + "\n")

    def _prepare(self) -> Callable[[int, bool], dict[str, str]]:
        """Create the fixtures, and return the function that configures a worker."""
        began = time.monotonic()
        self._observer(Event("start", fixtures.STAGE, f"resources with the prefix {self._ledger.prefix}"))
        with _preparing():
            offered = features.discover(self._api)
            if self._admin:
                self._ledger.save_settings(settings.save(self._api, self._selection))
            members = 0 if self._admin else self._concurrency
            made = fixtures.create(self._at, self._api, self._ledger, self._selection, members, self._observer)
        self._private.mkdir(mode=0o700)
        common = config.sections(self._at.cloud, self._vault.api_ca_file, offered, made)
        common |= config.plugin_sections(self._at.cloud, self._ledger.prefix)
        common["DEFAULT"] = {
            "resource_name_prefix": self._ledger.prefix,
            "log_dir": str(self.folder),
            "log_file": "tempest.log",
            "debug": True,
        }
        common["oslo_concurrency"] = {"lock_path": str(self._private / "locks")}
        (self.folder / "tempest.conf").write_text(config.render(common), encoding="utf-8")
        self._observer(Event("done", fixtures.STAGE, seconds=time.monotonic() - began))

        def configure(worker: int, validation: bool) -> dict[str, str]:
            if self._admin:
                auth = config.admin_login(admin_password(self._at.cloud, self._vault), made)
            else:
                accounts = self._private / f"accounts-{worker}.yaml"
                write_private(accounts, json.dumps(made.accounts[worker]))
                auth = config.member_login(accounts)
            own = {**common, "auth": auth, "validation": {**common["validation"], "run_validation": validation}}
            write_private(self._private / f"tempest-{worker}.conf", config.render(own))
            return self._environment(f"tempest-{worker}.conf")

        return configure

    def _environment(self, conf: str) -> dict[str, str]:
        """Only PATH is inherited: no proxy, no SSH agent, and no OS_ variable, which would override an option."""
        return {
            "PATH": os.environ.get("PATH", os.defpath),
            "LANG": "C.UTF-8",
            "HOME": str(self._private),
            "TMPDIR": str(self._private),
            # The tests of Horizon and of the VNC console ignore `ca_certificates_file`.
            "SSL_CERT_FILE": str(self._vault.api_ca_file),
            "TEMPEST_CONFIG_DIR": str(self._private),
            "TEMPEST_CONFIG": conf,
            "OS_TEST_TIMEOUT": str(_TEST_TIMEOUT_S),
            # The log is in its file; a copy would bury each traceback.
            "OS_LOG_CAPTURE": "0",
            "NINES_TEMPEST_PREFIX": self._ledger.prefix,
            "NINES_TEMPEST_PROJECTS": str(self._ledger.projects_file),
        }


def _store(outcome: Outcome) -> None:
    (outcome.folder / "summary.json").write_text(json.dumps(outcome.as_json()) + "\n", encoding="utf-8")
    (outcome.folder / "junit.xml").write_bytes(outcome.junit())
    for name, ids in (("failed", [each.id for each in outcome.failures]), ("unfinished", outcome.unfinished)):
        if ids:
            (outcome.folder / f"{name}.regex").write_text(regex_of(ids) + "\n", encoding="utf-8")


@contextlib.contextmanager
def _preparing() -> Generator[None]:
    try:
        yield
    except failures() as error:
        raise NinesError(
            f"preparing the cloud for Tempest failed: {' '.join(str(error).split())[:400]}",
            "see nines status and nines verify, then run it again",
            code="TEMPEST-PREPARE-FAILED",
        ) from error


def _tolerant(observer: Observer) -> Observer:
    """The cleanup must survive the loss of the terminal."""

    def observe(event: Event) -> None:
        with contextlib.suppress(OSError):
            observer(event)

    return observe


@contextlib.contextmanager
def _signals_interrupt() -> Generator[None]:
    """SIGTERM and SIGHUP raise KeyboardInterrupt. SIGHUP stays ignored under nohup, and counts only once, because both
    the terminal and the shell send it."""

    def interrupt(number: int, frame: FrameType | None) -> None:
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        raise KeyboardInterrupt

    before = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGHUP)}
    if threading.current_thread() is not threading.main_thread():
        before = {}
    for number, handler in before.items():
        if handler != signal.SIG_IGN:
            signal.signal(number, interrupt)
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
