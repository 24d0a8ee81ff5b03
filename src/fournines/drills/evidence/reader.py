"""Opens, validates and hashes the files of an evidence folder.

`read` raises when a campaign-level file is broken. A broken drill is returned as such and the others still count: one
truncated file must not invalidate a whole campaign.
"""

from __future__ import annotations

import hashlib
import math
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeVar

from pydantic import BaseModel, ValidationError

from fournines.clients.prober import samples as sampled
from fournines.clients.prober.samples import Sample
from fournines.clients.probes import catalogue as known_probes
from fournines.clients.workload import history
from fournines.drills.audits import Verdict
from fournines.drills.evidence import recompute
from fournines.drills.evidence.files import CampaignFile, EndFile, ErrorFile, PlanFile, ReportFile, TimelineEntry
from fournines.drills.evidence.model import Drill, Evidence, Measured
from fournines.drills.faults import recorded, recorded_letter
from fournines.errors import NinesError

_Model = TypeVar("_Model", bound=BaseModel)
_DRILL_FILES = ("samples.jsonl", "faults.jsonl", "report.json")
"""Any of these identifies the folder of a single drill."""


class BrokenError(NinesError):
    """An evidence file is missing, unreadable or invalid."""


def read(folder: Path) -> Evidence:
    """The evidence of a campaign or of a single drill. Holds the samples of only one drill in memory at a time.

    Raises NinesError for a folder without evidence, and for a broken `campaign.json` or `end.json`.
    """
    root = _resolve(folder)
    files = _Files(root)
    with _errors_in(folder):
        campaign = files.json(root / "campaign.json", CampaignFile)
        end = files.json(root / "end.json", EndFile)
    paths = _drill_folders(folder, root, campaign)
    drills = tuple(_drill(files, path, number) for number, path in enumerate(paths, 1))
    reports = [drill.result for drill in drills if isinstance(drill.result, ReportFile)]
    sources = [campaign, *reports] if campaign else reports
    listing = "".join(f"{digest}  {name}\n" for name, digest in sorted(files.digests.items()))
    return Evidence(
        folder=folder,
        campaign=campaign,
        end=end,
        drills=drills,
        fidelities=tuple(sorted({each.fidelity for each in sources if each.fidelity})),
        connections=tuple(sorted({each.connections for each in sources})),
        digest=hashlib.sha256(listing.encode()).hexdigest(),
        files=len(files.digests),
        requests=sum(probe.requests for drill in drills if drill.measured for probe in drill.measured.probes),
    )


def read_campaign(folder: Path) -> CampaignFile:
    """`campaign.json` of a campaign's folder. Raises BrokenError."""
    return _required(folder, "campaign.json", CampaignFile)


def read_plan(folder: Path) -> PlanFile:
    """`plan.json` of a drill's folder. Raises BrokenError."""
    return _required(folder, "plan.json", PlanFile)


def read_result(folder: Path) -> ReportFile | ErrorFile | None:
    """A drill's report, else its error. None if the drill is running or was killed. Raises BrokenError."""
    with _errors_in(folder):
        return _result(_Files(folder), folder)


@dataclass(slots=True)
class _Files:
    """Reads files below `root`. Methods return None for a missing file and raise BrokenError for a broken one.

    Messages use relative paths, since they appear in the report, which must not depend on the folder's location.
    """

    root: Path
    digests: dict[str, str] = field(default_factory=dict[str, str])
    """Relative path -> SHA-256, for every file read so far."""

    def bytes(self, path: Path) -> bytes | None:
        name = self._name(path)
        try:
            content = path.read_bytes()
        except FileNotFoundError:
            return None
        except OSError as error:
            raise BrokenError(
                f"{name}: {error.strerror or error}", "run nines as the file's owner", code="EVIDENCE-UNREADABLE"
            ) from None
        self.digests[name] = hashlib.sha256(content).hexdigest()
        return content

    def json(self, path: Path, model: type[_Model]) -> _Model | None:
        content = self.bytes(path)
        return None if content is None else _parse(self._name(path), model, content)

    def timeline(self, folder: Path, *, partial: bool = False) -> list[TimelineEntry]:
        """`faults.jsonl`, empty if missing. `partial` stops at a bad line: a killed run may leave half of one."""
        path = folder / "faults.jsonl"
        entries: list[TimelineEntry] = []
        for number, line in enumerate((self.bytes(path) or b"").splitlines(), 1):
            try:
                entries.append(_parse(f"{self._name(path)}, line {number}", TimelineEntry, line))
            except BrokenError:
                if partial:
                    break
                raise
        return entries

    def operations(self, folder: Path) -> list[history.Entry]:
        path = folder / history.FILE
        lines = enumerate((self.bytes(path) or b"").splitlines(), 1)
        entries = (_parse(f"{self._name(path)}, line {number}", history.Entry, line) for number, line in lines)
        return [*{each.number: each for each in entries}.values()]

    def samples(self, folder: Path) -> list[Sample] | None:
        path = folder / "samples.jsonl"
        content = self.bytes(path)
        if content is None:
            return None
        try:
            # As in `fournines.clients.prober.samples.read`, the last line for a request wins.
            latest = {(one.probe, one.seq): one for one in sampled.parse(content.decode().splitlines())}
            samples = sorted(latest.values(), key=lambda one: (one.intended, one.probe, one.seq))
            if not all(math.isfinite(one.intended + one.start + one.end + (one.late or 0.0)) for one in samples):
                raise ValueError("a timestamp is not finite")
        except (ValueError, TypeError) as error:
            raise BrokenError(f"{self._name(path)}: {error}", code="EVIDENCE-INVALID") from None
        return samples

    def _name(self, path: Path) -> str:
        return path.relative_to(self.root).as_posix()


def _parse(name: str, model: type[_Model], content: bytes) -> _Model:
    try:
        return model.model_validate_json(content)
    except ValidationError as error:
        first = error.errors(include_url=False, include_input=False)[0]
        message = ": ".join(filter(None, (name, ".".join(map(str, first["loc"])), first["msg"])))
        if first["type"] == "json_invalid":
            raise BrokenError(message, code="EVIDENCE-CORRUPT") from None
        raise BrokenError(message, code="EVIDENCE-INVALID") from None


@contextmanager
def _errors_in(folder: Path) -> Generator[None]:
    """Adds the folder and a remedy to an error that ends the command."""
    try:
        yield
    except BrokenError as error:
        raise BrokenError(f"{folder}: {error.message}", error.remedy or "restore that file", code=error.code) from None


def _required(folder: Path, name: str, model: type[_Model]) -> _Model:
    with _errors_in(folder):
        parsed = _Files(folder).json(folder / name, model)
        if parsed is None:
            raise BrokenError(f"{name} is missing", code="EVIDENCE-INCOMPLETE")
        return parsed


def _result(files: _Files, folder: Path) -> ReportFile | ErrorFile | None:
    return files.json(folder / "report.json", ReportFile) or files.json(folder / "error.json", ErrorFile)


def _resolve(folder: Path) -> Path:
    try:
        root = folder.resolve(strict=True)
    except (OSError, RuntimeError):
        raise NinesError(
            f"no such folder: {folder}",
            "run nines prove or nines drill first, or pass --from",
            code="EVIDENCE-NOT-FOUND",
        ) from None
    if not root.is_dir():
        raise NinesError(f"{folder} is not a folder", "pass the folder that contains it", code="EVIDENCE-NOT-FOUND")
    return root


def _drill_folders(folder: Path, root: Path, campaign: CampaignFile | None) -> list[Path]:
    """In order. `folder` is the path as the user gave it, for messages."""
    drills = root / "drills"
    if campaign is not None:
        return sorted((each for each in drills.iterdir() if each.is_dir()), key=_order) if drills.is_dir() else []
    if drills.is_dir():
        raise NinesError(
            f"{folder} has drills but no campaign.json",
            "restore that file, or pass the folder of one drill",
            code="EVIDENCE-INCOMPLETE",
        )
    if any((root / name).exists() for name in _DRILL_FILES):
        return [root]
    raise NinesError(
        f"{folder} contains no evidence: none of campaign.json, {', '.join(_DRILL_FILES)}",
        "pass a folder from results/ in the cloud's state directory",
        code="EVIDENCE-NOT-FOUND",
    )


def _order(folder: Path) -> tuple[int, str]:
    head = folder.name.partition("-")[0]
    return (int(head) if head.isascii() and head.isdecimal() else 0, folder.name)


def _drill(files: _Files, folder: Path, number: int) -> Drill:
    """Never raises BrokenError: reading stops at the first broken file, and the drill records the error."""
    plan: PlanFile | None = None
    result: ReportFile | ErrorFile | None = None
    timeline: list[TimelineEntry] = []
    measured: Measured | None = None
    why = error_code = ""
    try:
        plan = files.json(folder / "plan.json", PlanFile)
        result = _result(files, folder)
        if isinstance(result, ReportFile):
            timeline = files.timeline(folder)
            samples = files.samples(folder)
            if samples is None:
                raise BrokenError("samples.jsonl is missing: cannot recompute outages", code="EVIDENCE-INCOMPLETE")
            measured = _measured(result, samples, timeline, files.operations(folder))
        elif result is not None:
            why = result.message
        else:
            steps = files.timeline(folder, partial=True)
            why = f"last recorded step: {steps[-1].what}" if steps else "no step was recorded"
    except BrokenError as error:
        why, error_code = error.message, error.code
    report = result if isinstance(result, ReportFile) else None
    fault = plan.fault if plan else report.drill if report else _fault_from_name(files, folder)
    target = plan.target if plan else report.target if report else ""
    letter = (report.letter if report else "") or (plan.letter if plan else "")
    injected_at = next((entry.utc for entry in timeline if entry.what == "inject"), "")
    logs = folder / "logs"
    return Drill(
        name=folder.name,
        number=plan.number if plan else number,
        fault=fault,
        letter=recorded_letter(letter, recorded(fault, target)),
        target=target,
        hosts=report.hosts if report else plan.hosts if plan else (),
        at=plan.at if plan else injected_at,
        plan=plan,
        result=result,
        columns=_columns(plan, report),
        forecasts=_forecasts(plan, report),
        measured=measured,
        why=why,
        error_code=error_code,
        logs=sum(1 for each in logs.iterdir() if each.is_file()) if logs.is_dir() else 0,
    )


def _fault_from_name(files: _Files, folder: Path) -> str:
    """In a campaign, a drill's folder is always named NNNN-FAULT."""
    return folder.name.partition("-")[2] if folder != files.root else "unknown fault"


def _measured(
    report: ReportFile, samples: list[Sample], timeline: list[TimelineEntry], operations: list[history.Entry]
) -> Measured:
    probes, differs = recompute.probes(report, samples)
    times = report.times
    at = {entry.what: entry.time for entry in timeline}
    healthy = at["healthy"] - at["inject"] if {"healthy", "inject"} <= set(at) else None
    relative = (each.relative_to(at["inject"]) for each in operations if "inject" in at)
    return Measured(
        begin_s=-times.inject_s,
        injected_s=times.injected_s - times.inject_s,
        heal_s=times.heal_s - times.inject_s,
        end_s=times.end_s - times.inject_s,
        healthy_s=healthy,
        probes=probes,
        audits=tuple(Verdict(each.name, each.verdict, each.detail) for each in report.audits),
        void=report.void,
        notes=report.notes,
        differs=differs,
        noise=report.noise,
        operations=tuple(each for each in relative if each.end is None or each.end > 0),
    )


def _columns(plan: PlanFile | None, report: ReportFile | None) -> dict[str, str]:
    columns: dict[str, str] = {}
    known = known_probes()
    for probe in report.probes if report else ():
        forecast = plan.predicted.get(probe.name) if plan else None
        if probe.name in known and known[probe.name].title:
            columns[probe.name] = known[probe.name].title
        elif forecast and forecast.column:
            columns[probe.name] = forecast.column
        elif probe.name in known:
            columns[probe.name] = known[probe.name].column
    return columns


def _forecasts(plan: PlanFile | None, report: ReportFile | None) -> dict[str, float]:
    """A drill without a plan uses the bounds in its report, which come from the same timers."""
    if plan is not None:
        return {name: each.bound_s for name, each in sorted(plan.predicted.items()) if each.bound_s}
    return {probe.name: probe.bound_s for probe in report.probes if probe.bound_s} if report else {}
