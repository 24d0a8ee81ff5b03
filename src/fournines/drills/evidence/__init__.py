"""The only reader of evidence folders. The report, the posterior and a campaign's outcomes all derive from it.

A campaign writes `results/TIME-prove/`. A single drill writes only the files of `fournines.drills.results`.

    campaign.json              options, seed, cloud file and predictions; written once
    end.json                   when and why the campaign ended; absent while it runs or can be resumed
    drills/NNNN-FAULT/
        plan.json              written first; rewritten with hosts and predictions just before the fault
        report.json            the result of a finished drill
        error.json             why a drill has no report; a drill with neither is running or was killed
        faults.jsonl           the timeline: injection, heal, recovery
        samples.jsonl          every probe request
        logs/                  daemon logs; only counted

`read` loads a whole folder and recomputes outages from the samples. `read_campaign`, `read_plan` and `read_result`
load one small file each and no samples, so that resuming a long campaign stays cheap.

    files       the schema of each file
    reader      opens, validates and hashes the files
    recompute   samples -> outages
    model       the data that `read` returns
"""

from fournines.drills.evidence.model import Drill, DrillStatus, Evidence, Measured
from fournines.drills.evidence.reader import BrokenError, read, read_campaign, read_plan, read_result

__all__ = [
    "BrokenError",
    "Drill",
    "DrillStatus",
    "Evidence",
    "Measured",
    "read",
    "read_campaign",
    "read_plan",
    "read_result",
]
