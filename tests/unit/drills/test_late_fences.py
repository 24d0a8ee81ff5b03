from __future__ import annotations

from switches import Switched

from fournines.drills.late_fences import LateFences
from fournines.errors import HostError
from fournines.hosts import FENCE_SETTLE_S, PowerState


class FlakyBmc(Switched):
    """A host whose BMC can stop responding."""

    answers = True

    def power(self) -> PowerState:
        if not self.answers:
            raise HostError(self.name, "its BMC does not answer")
        return super().power()


class Clock:
    now = 100.0

    def __call__(self) -> float:
        return self.now


def test_a_host_that_is_on_is_left_alone() -> None:
    host = Switched()
    assert LateFences([host]).power_on_due() == []
    assert host.switched == []


def test_the_host_stays_off_until_the_fence_has_confirmed_it() -> None:
    host, clock = Switched(), Clock()
    late = LateFences([host], clock)
    for _ in range(2):
        host.power_off()
        assert late.power_on_due() == []
        clock.now += FENCE_SETTLE_S - 0.1
        assert late.power_on_due() == []
        clock.now += 0.1
        assert late.power_on_due() == ["c1"]
        assert late.power_on_due() == [], "it is on"
    assert host.switched.count("on") == 2


def test_an_unresponsive_bmc_is_retried() -> None:
    host, clock = FlakyBmc(), Clock()
    late = LateFences([host], clock)
    host.power_off()
    assert late.power_on_due() == []
    host.answers = False
    clock.now += FENCE_SETTLE_S
    assert late.power_on_due() == []
    host.answers = True
    assert late.power_on_due() == ["c1"]
