"""The workload's audits, against an image API that misbehaves in one way at a time."""

from hashlib import sha512
from types import SimpleNamespace

import pytest

from fournines.clients.tempest.api import StatusError
from fournines.clients.workload import member as members
from fournines.clients.workload.project import Project
from fournines.clients.workload.resources import IMAGE
from fournines.drills import workload
from fournines.drills.faults import named
from fournines.errors import DrillError
from fournines.events import silent
from fournines.services.recovery.findings import Finding, Scan

LEAK = Finding.model_construct(kind="RBD image", id="images/x", state="leaked")


class Glance:
    project, cloud = "p", SimpleNamespace(services={"glance"})

    def __init__(self):
        self.images, self.scan = {}, Scan()

    def all(self, *_):
        return [*self.images.values()]

    def download(self, service, path):
        return self.images[path.split("/")[2]]["data"]

    def call(self, method, service, path, body=None, data=b"", content_type=""):
        if method == "POST":
            return self.images.setdefault(body["id"], {"status": "queued", **body})
        if not (image := self.images.get(path.split("/")[2])):
            raise StatusError(404, "not found")
        if method == "PUT":
            image.update(status="active", data=data, os_hash_value=sha512(data).hexdigest())
        if method == "DELETE":
            if image.get("protected"):
                raise StatusError(403, "forbidden")
            del self.images[image["id"]]
        return image


@pytest.mark.parametrize(
    ("fault", "verdicts"),
    [
        (lambda api: None, "ok ok ok ok"),
        (lambda api: api.images.update(new={"id": "new", "status": "saving"}), "fail ok fail ok"),
        (lambda api: api.images.clear(), "ok fail ok ok"),
        (lambda api: api.images["kept"].update(data=b"other"), "ok fail ok ok"),
        (lambda api: api.images.update(gone={"id": "gone", "status": "queued"}), "ok fail ok ok"),
        (lambda api: api.images["kept"].update(protected=True), "ok ok fail ok"),
        (lambda api: setattr(api, "scan", Scan(findings=[LEAK])), "ok ok ok fail"),
        (lambda api: setattr(api, "scan", Scan(unreadable={"image data": "timed out"})), "ok ok ok unknown"),
    ],
)
def test_each_violation_fails_its_audit(tmp_path, monkeypatch, fault, verdicts):
    monkeypatch.setattr(members, "POLL_S", 0)
    clock = [0]
    fake = SimpleNamespace(monotonic=lambda: sum(clock), sleep=clock.append)
    monkeypatch.setattr(workload, "time", fake)
    monkeypatch.setattr("fournines.polling.time", fake)
    api = Glance()
    run = workload.WorkloadRun(workload.Workload(1), Project("p", api, api), tmp_path, lambda: api.scan, silent)
    member = run.members.add("test")
    member.upload(member.create(IMAGE, "queued", {"id": "kept"}), b"data")
    member.delete(member.create(IMAGE, "queued", {"id": "gone"}))
    fault(api)
    assert [each.verdict for each in run.audit()] == verdicts.split()


@pytest.mark.parametrize("fault", ["blackout", "partition", "null"])
def test_only_a_survivable_power_loss_is_held_for_the_audits(fault):
    workload.Workload(1).check(named(fault))
    workload.Workload(1, before_heal=True).check(named("compute-power-loss"))
    with pytest.raises(DrillError, match="before the heal"):
        workload.Workload(1, before_heal=True).check(named(fault))
