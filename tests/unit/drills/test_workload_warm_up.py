"""Where the warm-up leaves the members of the workload."""

from unittest.mock import Mock

from fournines.clients.workload import cycles, run
from fournines.clients.workload.history import History
from fournines.clients.workload.member import Member


def test_any_step_of_a_backup_can_meet_the_fault_and_no_restore_precedes_it(tmp_path, monkeypatch):
    monkeypatch.setattr(run, "_MEMBERS_PER_CYCLE", 40)
    done = {}

    def record(member, operation, kind):
        done.setdefault(member.name, []).append(f"{operation} {kind.name}")
        return Mock(kind=kind)

    monkeypatch.setattr(Member, "create", lambda self, kind, *_: record(self, "create", kind))
    monkeypatch.setattr(Member, "change", lambda self, verb, it, *_, **__: record(self, verb, it.kind))
    members = run.Members(Mock(), History(tmp_path), seed=1)
    members.advance({"backup": cycles.backup})
    while members.busy():
        pass
    assert "restore volume" not in {each for steps in done.values() for each in steps}

    done.clear()
    # Each member stops after one operation.
    monkeypatch.setattr(members, "_stop", Mock(is_set=lambda: False, wait=lambda seconds: True))
    members.resume()
    members.give_up(wait=True)
    assert {only for (only,) in done.values()} == {
        "create volume",
        "create backup",
        "restore volume",
        "delete backup",
        "delete volume",
    }
