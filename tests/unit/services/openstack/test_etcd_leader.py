"""The election of designate-producer, on a simulated clock."""

from __future__ import annotations

import random
from types import SimpleNamespace

import pytest

from fournines.services.openstack.designate.onhost import etcd_leader

TTL, END = 21, 300


class Etcd:
    """Loses requests and responses at this rate."""

    def __init__(self, seed, loss):
        self.now, self.expires, self._random, self._loss = 0.0, TTL, random.Random(seed), loss

    def sleep(self, seconds):
        self.now += seconds

    def call(self, path, body):
        lost = self._random.random() < self._loss
        if not lost or self._random.random() < 0.1:
            self.expires = self.now + TTL
        self.now += self._random.uniform(0, TTL / etcd_leader.TICKS)
        if lost:
            raise TimeoutError
        return {"result": {"TTL": str(TTL)}}

    def running(self):
        assert self.now < self.expires
        return self.now < END


@pytest.mark.parametrize("loss", [0, 0.5, 0.9, 1])
def test_a_leader_never_outlasts_its_lease(monkeypatch, loss):
    for seed in range(50):
        etcd = Etcd(seed, loss)
        monkeypatch.setattr(etcd_leader, "time", SimpleNamespace(monotonic=lambda it=etcd: it.now, sleep=etcd.sleep))
        etcd_leader.hold(etcd.call, "7", TTL, 0, etcd.running)
        assert etcd.now < etcd.expires
        assert loss or etcd.now >= END


@pytest.mark.parametrize(
    ("responses", "last"),
    [
        ({"kv/range": {"kvs": [{}]}}, "kv/range"),
        ({}, "kv/txn"),
        ({"kv/txn": {"succeeded": True}, "lease/keepalive": {"result": {}}}, "lease/revoke"),
    ],
    ids=["held", "race lost", "lease expired"],
)
def test_the_command_does_not_run_without_the_key(responses, last):
    calls = []
    etcd_leader.lead(lambda path, _: calls.append(path) or responses.get(path, {"ID": "7"}), "k", TTL, ("sleep", "999"))
    assert calls[-1] == last
