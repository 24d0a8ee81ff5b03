"""Caches what is derived from a whole cloud. Deriving it again for each host would take quadratic time."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Hashable
from functools import wraps
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])


def per_cloud(function: F) -> F:
    """Cache a pure function of a cloud and hashable arguments while that cloud exists. Never modify its result."""
    by_cloud: dict[int, dict[Hashable, Any]] = {}

    @wraps(function)
    def cached(cloud: object, *arguments: Hashable, **named: Hashable) -> Any:
        if (known := by_cloud.get(id(cloud))) is None:
            known = by_cloud[id(cloud)] = {}
            weakref.finalize(cloud, by_cloud.pop, id(cloud), None)
        key = (*arguments, *named.items()) if named else arguments
        if key not in known:
            known[key] = function(cloud, *arguments, **named)
        return known[key]

    return cast(F, cached)
