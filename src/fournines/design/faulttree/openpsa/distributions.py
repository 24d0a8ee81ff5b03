"""Time-dependent failure probabilities, and the means of random deviates. Times are in hours, rates per hour.

An invalid argument raises ValueError with a message for the user; ArithmeticErrors propagate. Source: Open-PSA Model
Exchange Format 2.0d, stochastic layer.
"""

from __future__ import annotations

import math
from itertools import pairwise

import numpy as np

MAX_TESTS = 1_000_000
"""With more periodic tests, rounding errors become visible."""


def exponential(rate: float, time: float) -> float:
    """The probability that a component with a constant failure rate has failed by `time`."""
    _not_negative(rate, "the failure rate")
    _not_negative(time, "the time")
    return -math.expm1(-rate * time)


def glm(demand: float, failure_rate: float, repair_rate: float, time: float) -> float:
    """The unavailability at `time` of a repairable component that fails on demand with probability `demand`."""
    _probability(demand, "the probability of failure on demand")
    _not_negative(failure_rate, "the failure rate")
    _not_negative(repair_rate, "the repair rate")
    _not_negative(time, "the time")
    both = failure_rate + repair_rate
    if both == 0:
        return demand
    limit = failure_rate / both
    return limit - (limit - demand) * math.exp(-both * time)


def weibull(scale: float, shape: float, shift: float, time: float) -> float:
    """The probability of failure by `time`; 0 before `shift`."""
    _positive(scale, "the scale")
    _positive(shape, "the shape")
    _not_negative(shift, "the time shift")
    _not_negative(time, "the time")
    if time <= shift:
        return 0.0
    try:
        return -math.expm1(-math.pow((time - shift) / scale, shape))
    except OverflowError:
        return 1.0


def periodic_test(*arguments: float) -> float:
    """The unavailability of a component whose failures are detected only by periodic tests.

    With (failure rate, test interval, first test, time), repair is instantaneous. With (failure rate, repair rate,
    test interval, first test, time), only tests are. At the instant of a test, the value is that just before it. The
    11-argument form is not supported: the standard calls it tentative and defines its states only in a figure.
    """
    if len(arguments) not in (4, 5):
        raise ValueError("only the forms with 4 and with 5 arguments are supported")
    failure_rate, *repair, interval, first, time = arguments
    _not_negative(failure_rate, "the failure rate")
    _positive(interval, "the test interval")
    _not_negative(first, "the time of the first test")
    _not_negative(time, "the time")
    if time <= first:
        return exponential(failure_rate, time)
    tests = math.ceil((time - first) / interval)
    if tests > MAX_TESTS:
        raise ValueError(f"more than {MAX_TESTS:,} tests")
    since = min(max(time - first - (tests - 1) * interval, 0.0), interval)
    if not repair:
        return exponential(failure_rate, since)
    _not_negative(repair[0], "the repair rate")
    # A Markov chain over the states working, failed undetected, in repair. A test moves failed to in repair.
    detection = np.array([[1.0, 0, 0], [0, 0, 1], [0, 0, 1]])
    start = np.array([math.exp(-failure_rate * first), exponential(failure_rate, first), 0.0])
    cycles = np.linalg.matrix_power(detection @ _transitions(failure_rate, repair[0], interval), tests - 1)
    state = start @ cycles @ detection @ _transitions(failure_rate, repair[0], since)
    return min(float(state[1] + state[2]), 1.0)


def _transitions(
    failure_rate: float, repair_rate: float, time: float
) -> np.ndarray[tuple[int, int], np.dtype[np.float64]]:
    """The transition matrix over `time`. Rows are initial states (working, failed, in repair), columns final ones."""
    works, repaired = math.exp(-failure_rate * time), -math.expm1(-repair_rate * time)
    if math.isclose(failure_rate, repair_rate, rel_tol=1e-9):
        restored = repair_rate * time * works
    else:
        # exp(-a t) - exp(-b t), without cancellation when a and b are close.
        slow, fast = sorted((failure_rate, repair_rate))
        difference = math.exp(-slow * time) * -math.expm1(-(fast - slow) * time)
        restored = repair_rate / (fast - slow) * difference
    return np.array([[works, 1 - works, 0], [0, 1, 0], [restored, max(repaired - restored, 0.0), 1 - repaired]])


def uniform(low: float, high: float) -> float:
    if low >= high:
        raise ValueError("the lower bound must be below the upper bound")
    return low / 2 + high / 2


def normal(mean: float, deviation: float) -> float:
    _positive(deviation, "the standard deviation")
    return mean


def lognormal(*arguments: float) -> float:
    """The arguments are (mean, error factor, confidence level), or (mean, standard deviation) of the logarithm."""
    if len(arguments) == 3:
        mean, factor, level = arguments
        _positive(mean, "the mean")
        if factor <= 1:
            raise ValueError("the error factor must be above 1")
        if not 0 < level < 1:
            raise ValueError("the confidence level must be between 0 and 1")
        return mean
    mean, deviation = arguments
    _positive(deviation, "the standard deviation")
    return math.exp(mean + deviation * deviation / 2)


def gamma(shape: float, scale: float) -> float:
    _positive(shape, "the shape")
    _positive(scale, "the scale")
    return shape * scale


def beta(first: float, second: float) -> float:
    _positive(first, "the first shape")
    _positive(second, "the second shape")
    return first / (first + second)


def histogram(lower: float, *bins: float) -> float:
    """The mean of the bins' values, weighted by bin width. `bins` alternates upper bound and value.

    This follows the standard. SCRAM 0.16 instead treats the values as the weights of their bins.
    """
    bounds, values = (lower, *bins[0::2]), bins[1::2]
    widths = [above - below for below, above in pairwise(bounds)]
    if min(widths) <= 0:
        raise ValueError("the upper bounds of the bins must increase")
    return math.fsum(width * value for width, value in zip(widths, values, strict=True)) / (bounds[-1] - lower)


def _not_negative(value: float, what: str) -> None:
    if value < 0:
        raise ValueError(f"{what} is negative: {value!r}")


def _positive(value: float, what: str) -> None:
    if value <= 0:
        raise ValueError(f"{what} must be positive: {value!r}")


def _probability(value: float, what: str) -> None:
    if not 0 <= value <= 1:
        raise ValueError(f"{what} is not between 0 and 1: {value!r}")
