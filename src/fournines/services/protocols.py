"""Optional interfaces of a service. Generic code asks for one with `isinstance`, instead of naming services."""

from __future__ import annotations

from typing import ClassVar

from fournines.model.visible import Visible


class Predicted:
    """Users see the service: it has rows in the prediction, and `nines check` finds their single points of failure."""

    visible: ClassVar[tuple[Visible, ...]]


class DatabaseClient:
    """An optional service whose connections count when workers are sized to fit `max_connections`."""

    database_connections: ClassVar[int]
    """Of one controller, for each step of `Sizes.workers`."""
