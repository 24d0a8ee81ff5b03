"""The heartbeat renews no lock whose owner has tried to release it."""

import logging
from types import SimpleNamespace

import pytest

from fournines.services.openstack.patches.onhost.etcd_locks import expire_unreleased


class ToozError(Exception):
    pass


def held_lock(outcome):
    class Etcd3Lock:
        name, _timeout, _coord = b"cinder-snapshot", 30, SimpleNamespace(_acquired_locks=set())

        def release(self):
            if isinstance(outcome, Exception):
                raise outcome
            if outcome:
                self._coord._acquired_locks.remove(self)
            return outcome

    coordination = SimpleNamespace(ToozError=ToozError)
    expire_unreleased(SimpleNamespace(Etcd3Lock=Etcd3Lock, coordination=coordination, LOG=logging.getLogger("tooz")))
    lock = Etcd3Lock()
    lock._coord._acquired_locks.update((lock, "another"))
    return lock


@pytest.mark.parametrize("outcome", [True, False, ToozError()], ids=["released", "expired", "etcd unreachable"])
def test_renewal_ends(outcome, caplog):
    lock = held_lock(outcome)
    assert lock.release() is (outcome is True)
    assert lock._coord._acquired_locks == {"another"}
    assert ("expires within 30 s" in caplog.text) == isinstance(outcome, ToozError)


def test_other_errors_are_raised():
    lock = held_lock(ValueError("not JSON"))
    with pytest.raises(ValueError, match="not JSON"):
        lock.release()
    assert lock._coord._acquired_locks == {"another"}
