"""The numeric operators and built-ins of the standard. Source: MEF 2.0d, stochastic layer."""

from __future__ import annotations

import math
import operator
from collections.abc import Callable, Sequence

from fournines.design.faulttree.openpsa import distributions

UNLIMITED = 1 << 30

UNARY: dict[str, Callable[[float], float]] = {
    "neg": operator.neg,
    "abs": math.fabs,
    "acos": math.acos,
    "asin": math.asin,
    "atan": math.atan,
    "cos": math.cos,
    "cosh": math.cosh,
    "exp": math.exp,
    "log": math.log,
    "log10": math.log10,
    "sin": math.sin,
    "sinh": math.sinh,
    "tan": math.tan,
    "tanh": math.tanh,
    "sqrt": math.sqrt,
    "ceil": math.ceil,
    "floor": math.floor,
    "not": operator.not_,
}
BINARY: dict[str, Callable[[float, float], float]] = {
    "mod": math.fmod,
    "pow": math.pow,
    "eq": operator.eq,
    "df": operator.ne,
    "lt": operator.lt,
    "gt": operator.gt,
    "leq": operator.le,
    "geq": operator.ge,
}
VARIADIC: dict[str, Callable[[Sequence[float]], float]] = {
    "add": math.fsum,
    "sub": lambda numbers: math.fsum([numbers[0], *(-each for each in numbers[1:])]),
    "mul": math.prod,
    "div": lambda numbers: numbers[0] / math.prod(numbers[1:]),
    "min": min,
    "max": max,
    "mean": lambda numbers: math.fsum(numbers) / len(numbers),
    "and": all,
    "or": any,
}
BUILT_IN: dict[str, tuple[int, int, Callable[..., float]]] = {
    "pi": (0, 0, lambda: math.pi),
    "exponential": (2, 2, distributions.exponential),
    "GLM": (4, 4, distributions.glm),
    "Weibull": (4, 4, distributions.weibull),
    "periodic-test": (4, 11, distributions.periodic_test),
    "uniform-deviate": (2, 2, distributions.uniform),
    "normal-deviate": (2, 2, distributions.normal),
    "lognormal-deviate": (2, 3, distributions.lognormal),
    "gamma-deviate": (2, 2, distributions.gamma),
    "beta-deviate": (2, 2, distributions.beta),
    "histogram": (3, UNLIMITED, distributions.histogram),
}
"""(minimum arguments, maximum arguments, function). Random deviates evaluate to their means."""

ARITIES = {
    **dict.fromkeys(UNARY, (1, 1)),
    **dict.fromkeys(BINARY, (2, 2)),
    **dict.fromkeys(VARIADIC, (1, UNLIMITED)),
    **{name: (least, most) for name, (least, most, _) in BUILT_IN.items()},
}


def evaluate(operation: str, arguments: Sequence[float]) -> float:
    """Raises ValueError, with a message for the user, if the result is not a finite number."""
    try:
        value = float(_evaluate(operation, arguments))
    except OverflowError:
        raise ValueError("the value is too large") from None
    except ZeroDivisionError:
        raise ValueError("division by zero") from None
    if not math.isfinite(value):
        raise ValueError("the value is not a finite number")
    return value


def _evaluate(operation: str, arguments: Sequence[float]) -> float:
    if unary := UNARY.get(operation):
        return unary(arguments[0])
    if binary := BINARY.get(operation):
        return binary(arguments[0], arguments[1])
    if variadic := VARIADIC.get(operation):
        return variadic(arguments)
    return BUILT_IN[operation][2](*arguments)
