"""The time of the newest backup in `nines watch`."""

from prometheus_client import CollectorRegistry
from running_lab import wait_until

from fournines.ops.watch import backups


def test_the_metric_is_zero_until_a_backup_is_found_and_then_keeps_its_last_value(monkeypatch):
    monkeypatch.setattr(backups, "EVERY_S", 0.01)
    registry, answers, seen = CollectorRegistry(), [None, 1700.0, None], []

    def newest():
        seen.append(registry.get_sample_value(backups.METRIC, {"cloud": "lab"}))
        return answers.pop(0) if answers else None

    with backups.watched("lab", newest, registry):
        wait_until(lambda: len(seen) > 3, "four polls")
    assert seen[:4] == [0, 0, 1700, 1700]


def test_a_cloud_without_backups_has_no_series():
    with backups.watched("lab", None, registry := CollectorRegistry()):
        assert list(registry.collect()) == []
