"""The schemas of the JSON files in an evidence folder. Unknown keys are ignored; defaults cover older versions."""

from __future__ import annotations

from collections.abc import Mapping

from pydantic import BaseModel, ConfigDict

from fournines.clients.probes import Connections
from fournines.drills.audits import Outcome


class _File(BaseModel):
    model_config = ConfigDict(frozen=True, extra="ignore", allow_inf_nan=False)


class TimesFile(_File):
    """Seconds from the first scheduled request."""

    since_s: float = 0
    """When the baseline was last restarted."""
    inject_s: float
    injected_s: float
    heal_s: float
    end_s: float


class BoundsFile(_File):
    lower_s: float
    upper_s: float | None


class OutageFile(BoundsFile):
    first_bad: float
    last_bad: float


class PhaseFile(_File):
    union: BoundsFile


class ProbeFile(_File):
    """See `fournines.drills.report.ProbeReport`."""

    name: str
    service: str
    budget_s: int | float | None
    """An integer stays one, because `nines prove --json` prints the value as recorded."""
    budget_kept: bool | None
    bound_s: float | None
    interval_s: float
    deadline_s: float | None = None
    """Older versions did not record it, and always used the probe's own."""
    met: bool = True
    outage: BoundsFile
    """The worst outage as the drill recorded it. `recompute` compares it with the samples."""
    outages: tuple[OutageFile, ...]
    phases: Mapping[str, PhaseFile]


class AuditFile(_File):
    name: str
    verdict: Outcome
    detail: str


class NoiseFile(_File):
    starts: int
    late_p99_s: float
    late_max_s: float


class ReportFile(_File):
    """`report.json` of a drill."""

    drill: str
    letter: str = ""
    target: str
    hosts: tuple[str, ...]
    fidelity: str
    connections: str = "fresh"
    focus: str | None = None
    probes: tuple[ProbeFile, ...]
    audits: tuple[AuditFile, ...]
    void: tuple[str, ...]
    notes: tuple[str, ...]
    times: TimesFile
    noise: NoiseFile


class ForecastFile(_File):
    bound_s: float | None = None
    budget_s: float | None = None
    column: str | None = None
    service: str = ""


class PlanFile(_File):
    """`plan.json` of a drill, written before the fault."""

    number: int
    fault: str
    letter: str
    target: str
    speed: float = 1.0
    delay_s: float | None = None
    hold_s: float | None = None
    at: str
    hosts: tuple[str, ...] = ()
    roles: tuple[str, ...] = ()
    predicted: Mapping[str, ForecastFile] = {}


class ErrorFile(_File):
    """`error.json`: why a drill has no report."""

    message: str
    kind: str = ""
    at: str = ""


class EndFile(_File):
    """`end.json` of a campaign."""

    why: str
    at: str = ""


class KindFile(_File):
    """See `fournines.drills.campaign.kinds.Kind`."""

    fault: str
    words: tuple[str, ...]
    pool: tuple[str, ...]
    count: int


class ImpossibleFile(_File):
    """See `fournines.drills.campaign.kinds.Impossible`."""

    fault: str
    targets: tuple[str, ...]
    why: str


class RequestedFile(_File):
    drills: int | None = None
    seconds: float | None = None
    faults: tuple[str, ...] = ()


class CauseFile(_File):
    what: str
    minutes_per_year: float
    fix: str | None = None


class OwnShareFile(_File):
    availability: float
    downtime_minutes_per_year: float
    sla_met: bool


class PredictedFile(_File):
    """One user-visible service from `nines predict --json`."""

    name: str
    availability: float
    downtime_minutes_per_year: float
    p_sla_met: float | None = None
    own: OwnShareFile | None = None
    """None in older evidence, whose figures by default left out site outages and operator errors."""
    causes: tuple[CauseFile, ...] = ()


class PredictionsFile(_File):
    services: tuple[PredictedFile, ...] = ()


class CampaignFile(_File):
    """`campaign.json`, written once when a campaign starts."""

    cloud: str
    fidelity: str
    connections: Connections = "fresh"
    sla: float
    started: str
    seed: int | None = None
    nines: str = ""
    configuration: str = ""
    asked: RequestedFile = RequestedFile()
    versions: Mapping[str, Mapping[str, str]] = {}
    predicted: PredictionsFile = PredictionsFile()
    spec: str | None = None
    """The text of the cloud file."""
    double: bool = False
    classes: tuple[str, ...] = ()
    probes: tuple[str, ...] = ()
    """Optional probes that were enabled."""
    focus: str | None = None
    workload: bool = False
    kinds: tuple[KindFile, ...] = ()
    not_possible: tuple[ImpossibleFile, ...] = ()


class TimelineEntry(_File):
    """A line of `faults.jsonl`."""

    time: float
    utc: str
    what: str
