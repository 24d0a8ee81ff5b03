from __future__ import annotations

from switches import Switched

from fournines.drills.late_fences import LateFences
from fournines.errors import HostError
from fournines.hosts import FENCED_S, PowerState


class Mute(Switched):
    """Its BMC may not answer."""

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
    assert LateFences([host]).undone() == []
    assert host.switched == []


def test_a_fence_sees_the_host_off_before_it_is_on_again() -> None:
    host, clock = Switched(), Clock()
    late = LateFences([host], clock)
    for _ in range(2):
        host.power_off()
        assert late.undone() == []
        clock.now += FENCED_S - 0.1
        assert late.undone() == []
        clock.now += 0.1
        assert late.undone() == ["c1"]
        assert late.undone() == [], "it is on"
    assert host.switched.count("on") == 2


def test_a_switch_that_does_not_answer_is_asked_again() -> None:
    host, clock = Mute(), Clock()
    late = LateFences([host], clock)
    host.power_off()
    assert late.undone() == []
    host.answers = False
    clock.now += FENCED_S
    assert late.undone() == []
    host.answers = True
    assert late.undone() == ["c1"]
