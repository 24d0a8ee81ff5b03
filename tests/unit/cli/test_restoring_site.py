"""The order and the outcome of a whole restore. The suite `offsite` runs its steps."""

from contextlib import nullcontext
from dataclasses import dataclass
from types import SimpleNamespace
from unittest import mock

import pytest

from fournines.cli import restoring_site
from fournines.errors import NinesError
from fournines.ops.offsite.job import Manifest, Problem
from fournines.ops.restore.run import Restored

LOST = Problem(kind="bucket", id="p/b", project="p", name="b", why="it is damaged")


def restore(monkeypatch, *, loaded=False, images=(), buckets=(), skipped=()):
    """The result, and the names of the calls."""
    calls = mock.MagicMock()
    calls.databases_loaded.return_value = loaded
    calls.job.manifest.return_value = Manifest(name="point", projects={}, items=[], failed=[], skipped=[*skipped])
    calls.import_images.return_value = calls.images_left_out.return_value = [*images]
    calls.import_buckets.return_value = [*buckets]
    calls.load_databases.return_value = Restored(None, ())
    calls.running_guests.return_value = []

    @dataclass
    class Whole:
        site: object

        def __getattr__(self, name):
            return getattr(calls, name)

    for name in ("examine", "prepare_hosts", "stages", "_consequences"):
        monkeypatch.setattr(restoring_site, name, mock.MagicMock())
    monkeypatch.setattr(restoring_site, "connect", lambda *_, **__: (mock.Mock(), mock.Mock(), {}))
    monkeypatch.setattr(restoring_site, "cloud_lock", lambda *_: nullcontext())
    monkeypatch.setattr(restoring_site, "watch", lambda _: nullcontext())
    monkeypatch.setattr(restoring_site, "WholeRestore", lambda site, *_: Whole(site))
    monkeypatch.setattr(restoring_site, "build", calls.start_guests)
    monkeypatch.setattr(restoring_site.reconcile, "online", lambda *_: [])
    monkeypatch.setattr(restoring_site.restoring, "confirm", lambda *_, **__: None)
    request = SimpleNamespace(without=(), removed_cells=(), dry_run=False, yes=True, discard=True)
    result = restoring_site._restore(
        request, None, SimpleNamespace(name="point"), [], skip_damaged=True, last_good=False
    )
    return result, [name for name, _, _ in calls.mock_calls]


def test_guests_start_after_the_buckets_are_back(monkeypatch):
    result, calls = restore(monkeypatch)
    steps = ["job.hold", "import_images", "load_databases", "import_buckets", "start_guests", "job.unhold", "unmark"]
    assert [name for name in calls if name in steps] == steps
    result.require_whole()


@pytest.mark.parametrize("case", [{"buckets": [LOST]}, {"images": [LOST]}, {"images": [LOST], "loaded": True}])
def test_a_restore_that_left_something_out_fails_and_holds_its_point(monkeypatch, case):
    result, calls = restore(monkeypatch, **case)
    assert "job.unhold" not in calls
    with pytest.raises(NinesError, match="left out 1 of its items") as caught:
        result.require_whole()
    assert "--release point" in caught.value.remedy


def test_what_the_point_never_had_fails_the_restore_without_a_hold(monkeypatch):
    result, calls = restore(monkeypatch, skipped=[LOST])
    assert "job.unhold" in calls
    with pytest.raises(NinesError, match="left out 1 of its items"):
        result.require_whole()
