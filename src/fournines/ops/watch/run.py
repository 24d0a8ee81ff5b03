"""The main loop of `nines watch`: probe, and serve the metrics and the page, until a signal arrives."""

from __future__ import annotations

import contextlib
import signal
import tempfile
from collections.abc import Callable, Collection, Generator, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from types import FrameType

from fournines.clients.canaries import Canary
from fournines.clients.prober import cleanup
from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.selection import admin_of, as_client, probes_of
from fournines.clients.probes import Api, ApiProbe, Probe
from fournines.clients.probes._http import REJECTED
from fournines.errors import DrillError, NinesError
from fournines.model.cloud import Cloud
from fournines.model.names import WATCH_PREFIX
from fournines.ops.watch import backups, certificates, os_cloud
from fournines.ops.watch.alerts import AlertReader
from fournines.ops.watch.history.recorder import Recorder
from fournines.ops.watch.history.store import History, saved
from fournines.ops.watch.inspector import Inspector
from fournines.ops.watch.metrics import Metrics
from fournines.ops.watch.os_cloud import OsCloud
from fournines.ops.watch.page.render import Page
from fournines.ops.watch.probers import ContinuousProbers
from fournines.ops.watch.serve import Listen, served
from fournines.state import State

SPEED = 0.2
"""The request rate relative to a drill's. It is lower because a production cloud has real users."""


def watchable_probes(cloud: Cloud, requested: Collection[str] = ()) -> list[ApiProbe]:
    """The probes that can run continuously: API probes that leave and need no state, plus requested optional ones.

    Write probes are excluded because their rows are deleted directly in the database after a drill's audit. A watch
    would need access to all databases, and could delete acknowledged rows during such an audit. Object and guest probes
    depend on resources that a drill or `nines demo --delete` removes.

    Raises DrillError if any other probe is requested.
    """
    probes = [
        probe
        for probe in probes_of(cloud, requested)
        if isinstance(probe, ApiProbe) and not (probe.writes or probe.fetches or probe.guest_path)
    ]
    if cannot := {*requested} - {probe.name for probe in probes}:
        raise DrillError(
            f"nines watch cannot run {', '.join(sorted(cannot))}: it needs the demo guest",
            "use nines drill",
            code="WATCH-PROBE-UNSUPPORTED",
        )
    return probes


def api(cloud: Cloud, state: State) -> Api:
    """The endpoints and credentials for probes. Creates no secret; raises NinesError if this machine has none."""
    vault = state.vault()
    if not vault.used:
        raise NinesError(
            f"this machine has no credentials for the cloud {cloud.name}",
            "run nines watch where nines up or apply ran, with the same NINES_STATE",
            code="WATCH-NO-CREDENTIALS",
        )
    return replace(admin_of(cloud, vault), names=WATCH_PREFIX)


def history_folder(cloud: Cloud | OsCloud) -> Path:
    return State(cloud.name if isinstance(cloud, Cloud) else f"os-cloud.{cloud.name}").folder / "watch"


def watch(
    cloud: Cloud | OsCloud,
    api: Api,
    listen: Listen,
    speed: float = SPEED,
    report: Callable[[str], None] = lambda text: None,
    requested: Collection[str] = (),
    issued: certificates.Issued = dict,
    newest_backup: backups.Newest | None = None,
    inspector: Inspector | None = None,
    canaries: Sequence[Canary] = (),
    alerts: AlertReader | None = None,
) -> None:
    """Run until SIGINT or SIGTERM. Main thread only. `report` receives the URLs once the probes run, and warnings.

    Raises NinesError (cannot listen) and DrillError (a prober failed to start, or died). A cloud that is down is a
    measurement, not an error.
    """
    own = isinstance(cloud, Cloud)
    reads = watchable_probes(cloud, requested) if own else os_cloud.member_probes(api)
    probes, beat_of = [*reads, *canaries], Beat.of if own else os_cloud.beat_of
    metrics, states = Metrics(cloud.name, probes), dict[str, str | None]()
    beats = (*(beat_of(probe, speed) for probe in reads), *map(Beat.of, canaries))
    recorder = Recorder({beat.probe: beat.deadline_s for beat in beats})
    with (
        until_signal(),
        saved(History(history_folder(cloud)), report) as history,
        contextlib.closing(inspector) if inspector else contextlib.nullcontext(),
        served(metrics.registry, listen, page := Page(cloud, beats, history, inspector, alerts=alerts)) as url,
        certificates.watched(cloud.name, api.endpoints, issued, metrics.registry),
        backups.watched(cloud.name, newest_backup, metrics.registry),
        tempfile.TemporaryDirectory(prefix="nines-watch-") as folder,
        _restart_remedy(),
        _cleaned_up(api, probes, report),
        _canaries_removed(api, canaries, report),
        ContinuousProbers(Plan(api=api, beats=beats, samples=Path(folder) / "samples", continuous=True)) as probers,
    ):
        rate = sum(1 / beat.interval_s for beat in beats)
        report(f"{cloud.name}: {len(probes)} probes, {rate:.1f} requests a second, {url}")
        report(f"status page: {url.removesuffix('metrics')}")
        while True:
            for sample in probers.samples():
                if sample.error == REJECTED:
                    raise os_cloud.rejected(cloud.name)
                if not own and states.get(sample.probe, "") != sample.error:
                    states[sample.probe] = sample.error
                    report(f"{sample.probe}: {sample.error or 'ok'} ({sample.latency * 1000:.0f} ms)")
                metrics.take(sample)
                page.take(sample)
                for span in recorder.spans(sample):
                    history.add(sample.probe, span)


@contextlib.contextmanager
def _cleaned_up(api: Api, probes: Iterable[Probe], report: Callable[[str], None]) -> Generator[None]:
    """Delete the resources of these probes before and after the block, since its end interrupts their requests."""

    def remove() -> None:
        if any(probe.creates_resources for probe in probes):
            try:
                cleanup.remove(api)
            except DrillError as error:
                report(f"{error.message}; the next nines watch with these probes retries the cleanup")

    remove()
    try:
        yield
    finally:
        remove()


@contextlib.contextmanager
def _canaries_removed(api: Api, canaries: Sequence[Canary], report: Callable[[str], None]) -> Generator[None]:
    """Only after a signal: after an error, another login might lock the account."""
    try:
        yield
    except _Signalled:
        try:
            for each in (it for it in canaries if it.writes):
                as_client(api, each.remove, f"delete {api.canary} in {each.service}")
        except DrillError as error:
            report(error.message)


class _Signalled(BaseException):
    """SIGINT or SIGTERM was received."""


@contextlib.contextmanager
def until_signal() -> Generator[None]:
    """Exit this block silently on SIGINT or SIGTERM. A second signal does not interrupt the cleanup."""
    signalled = False

    def end(number: int, frame: FrameType | None) -> None:
        nonlocal signalled
        if not signalled:
            signalled = True
            raise _Signalled

    before = {number: signal.signal(number, end) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        with contextlib.suppress(_Signalled):
            yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


@contextlib.contextmanager
def _restart_remedy() -> Generator[None]:
    """Replace remedies that point to the prober's log, which is deleted with the temporary folder."""
    try:
        yield
    except DrillError as error:
        remedy = "restart nines watch, or run it as a service (docs/operate/monitoring.md)"
        raise DrillError(error.message, remedy, code=error.code) from None
