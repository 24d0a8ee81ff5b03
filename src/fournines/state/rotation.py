"""The state of secret rotation, stored in the vault. Pure.

Keystone, RabbitMQ and Ceph allow one password for an account, so a rotation replaces the account: `nova` becomes
`nova.20270104093000`. The suffix is the label of a generation; the first generation has none.

    add      servers accept the old and the new generation
    switch   clients use the new one
    retire   servers delete the old one

Two kinds differ. `fernet` is no account, but the secret of Keystone's token keys. `admin` keeps its name, so its
password changes in the phase `switch`.
"""

from __future__ import annotations

import datetime as dt
import json
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, field, replace
from typing import Literal, get_args

Kind = Literal["keystone", "database", "rabbitmq", "ceph", "ca", "fernet", "admin"]
KINDS: tuple[Kind, ...] = get_args(Kind)
ON_REQUEST: tuple[Kind, ...] = ("fernet", "admin")
"""Rotated only when named: people and their programs hold these tokens and this password."""
Phase = Literal["add", "switch", "retire"]
_LABEL = "%Y%m%d%H%M%S"
"""The format of a label: the rotation's start in UTC."""


@dataclass(frozen=True, slots=True)
class Generations:
    """The generations of one kind of secret. `base` is always a name of the first generation."""

    current: str = ""
    """The label of the generation that clients use."""
    others: tuple[str, ...] = ()
    """Those that servers accept too."""
    retired: tuple[str, ...] = ()
    held: tuple[str, ...] = ()
    """Names of retired generations that stay valid, because guests use them."""
    grace: tuple[tuple[str, int], ...] = ()
    """(label, Unix time) of retired generations that stay valid until then, because tokens use them."""

    def name(self, base: str) -> str:
        """The name that clients use."""
        return _named(base, self.current)

    def valid(self, base: str) -> list[str]:
        """The names that servers accept, oldest first."""
        held = [name for label in self.retired if (name := _named(base, label)) in self.held]
        return [*held, *(_named(base, label) for label in sorted((self.current, *self.others)))]

    def invalid(self, base: str) -> list[str]:
        """The names that servers must no longer accept."""
        return [name for label in self.retired if (name := _named(base, label)) not in self.held]

    def expiring(self, base: str) -> dict[str, int]:
        """Name -> the Unix time until which servers accept it."""
        return {_named(base, label): until for label, until in self.grace}

    def older(self, base: str) -> list[str]:
        """The names that clients used before, valid or not."""
        return [_named(base, label) for label in (*self.retired, *self.others) if label < self.current]


def time_of(label: str) -> dt.datetime:
    return dt.datetime.strptime(f"{label}Z", f"{_LABEL}%z")


def _named(base: str, label: str) -> str:
    return f"{base}.{label}" if label else base


@dataclass(frozen=True, slots=True)
class Rotation:
    phase: Phase | None = None
    """The phase that hosts are converged to. None: no rotation is in progress."""
    kinds: tuple[Kind, ...] = ()
    """What is being rotated."""
    generations: Mapping[Kind, Generations] = field(default_factory=dict[Kind, Generations])

    def of(self, kind: Kind) -> Generations:
        return self.generations.get(kind, Generations())

    def added(self, kinds: Collection[Kind], now: dt.datetime) -> Rotation:
        """The first phase of a new rotation. Its label is above all earlier ones, even if the clock is wrong."""
        earlier = (
            time_of(each.current) + dt.timedelta(seconds=1) for each in self.generations.values() if each.current
        )
        others = (max((now, *earlier)).strftime(_LABEL),)
        changed: dict[Kind, Generations] = {kind: replace(self.of(kind), others=others) for kind in kinds}
        return Rotation("add", tuple(kind for kind in KINDS if kind in kinds), {**self.generations, **changed})

    def switched(self) -> Rotation:
        generations: dict[Kind, Generations] = {
            kind: replace(each, current=each.others[0], others=(each.current,)) if each.others else each
            for kind, each in self.generations.items()
        }
        return Rotation("switch", self.kinds, generations)

    def with_grace(self, now: float, until: int) -> Rotation:
        """Before `retired`: the Fernet secret that it retires stays valid until then. Forgets those that expired."""
        if not (fernet := self.of("fernet")).others:
            return self
        grace = (*(each for each in fernet.grace if each[1] > now), *((label, until) for label in fernet.others))
        return replace(self, generations={**self.generations, "fernet": replace(fernet, grace=grace)})

    def without_grace(self) -> Rotation:
        return replace(self, generations={**self.generations, "fernet": replace(self.of("fernet"), grace=())})

    def retired(self, held: Collection[str]) -> Rotation:
        """`held`: the Ceph users that guests use. Between rotations, this releases the others."""
        generations: dict[Kind, Generations] = {
            kind: replace(
                each, others=(), retired=(*each.retired, *each.others), held=(*sorted(held),) * (kind == "ceph")
            )
            for kind, each in self.generations.items()
        }
        return Rotation("retire", self.kinds, generations)

    def finished(self) -> Rotation:
        return Rotation(None, (), self.generations)

    def as_text(self) -> str:
        return json.dumps(asdict(self), indent=1)

    @staticmethod
    def parse(text: str) -> Rotation:
        found = json.loads(text)
        generations = {
            kind: Generations(
                each["current"],
                (*each["others"],),
                (*each["retired"],),
                (*each["held"],),
                tuple((label, until) for label, until in each.get("grace", ())),
            )
            for kind, each in found["generations"].items()
        }
        return Rotation(found["phase"], (*found["kinds"],), generations)
