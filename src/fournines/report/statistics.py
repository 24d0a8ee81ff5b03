"""Yearly statistics from a campaign's drills and the failure rates.

The cloud is resolved from the cloud file stored in campaign.json, so the evidence folder is the only input.
"""

from __future__ import annotations

import tempfile
from pathlib import Path

from fournines.design.predict.rates import rates
from fournines.drills.evidence import Evidence
from fournines.errors import NinesError
from fournines.model import load
from fournines.report.posterior.design import design
from fournines.report.posterior.observation import observations
from fournines.report.posterior.posterior import Posterior, posterior
from fournines.services import catalogue


def statistics(evidence: Evidence) -> Posterior | None:
    """None if the evidence has no cloud file or no drills. Raises NinesError."""
    observed = observations(evidence)
    if evidence.campaign is None or evidence.campaign.spec is None:
        return None
    with tempfile.TemporaryDirectory() as scratch:
        file = Path(scratch, "cloud.yaml")
        file.write_text(evidence.campaign.spec, encoding="utf-8")
        try:
            cloud = load(file, catalogue())
        except NinesError as error:
            raise NinesError(
                f"this version of nines rejects the cloud file in {evidence.folder}/campaign.json: {error.message}",
                "use the version of nines that campaign.json names",
                code="REPORT-CLOUD-INCOMPATIBLE",
            ) from None
    found = posterior(observed, design(cloud), rates(cloud))
    return found if found.fidelity else None
