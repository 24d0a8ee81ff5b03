from __future__ import annotations

from typing import Any


def test_unknown_accepted_code_is_reported(good: str, findings: Any):
    (found,) = findings(good + "accept: {SPOF-HOTS: no}\n", "ACCEPT-UNKNOWN")
    assert (found.subject, "SPOF-HOST" in found.why) == ("SPOF-HOTS", True)
    assert found.loc == ("accept", "SPOF-HOTS")


def test_known_accepted_code_is_not_reported(good: str, findings: Any):
    assert findings(good + "accept: {SPOF-HOST: spare parts are at hand}\n", "ACCEPT-UNKNOWN") == []
