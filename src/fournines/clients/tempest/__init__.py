"""Runs Tempest, OpenStack's integration test suite, against the cloud. `run.run` is the entry point."""

from __future__ import annotations

from typing import Final

STAGE: Final = "tempest"
"""The stage of the events of the tests."""
