"""The options, settings and policy rules of Debian's packages, as scripts/option_schemas.py has listed them."""

from __future__ import annotations

import json
import math
import re
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from fournines.services.overrides.format import BadValueError


class Type(NamedTuple):
    """The type of an option in an INI file."""

    kind: str
    """str, bool, int, float, scaled (an integer with a unit), choice, choice-any-case, multi (the option repeats), list
    and dict (comma-separated), bounded-list and bounded-dict (also in brackets), or renamed."""
    details: tuple[Any, ...] = ()
    """The minimum and maximum, the choices, or the new section and name."""

    @classmethod
    def of(cls, stored: Any) -> Type:
        return cls(stored) if isinstance(stored, str) else cls(stored[0], tuple(stored[1:]))

    def validate(self, text: str, booleans: tuple[str, ...]) -> None:
        """Raises BadValueError."""
        if self.kind == "bool" and text.lower() not in booleans:
            raise BadValueError("must be true or false")
        if self.kind == "scaled" and not re.fullmatch(r"-?[0-9]+([KMGTPE]i?)?B?", text):
            raise BadValueError("must be an integer, optionally with a unit, such as 512 or 4G")
        if self.kind.startswith("choice"):
            fold = str.lower if self.kind == "choice-any-case" else str
            if fold(text) not in map(fold, self.details):
                raise BadValueError(f"must be one of {', '.join(each or repr(each) for each in self.details)}")
        if self.kind in ("int", "float"):
            self._validate_number(text)

    def _validate_number(self, text: str) -> None:
        try:
            number = int(text) if self.kind == "int" else float(text)
        except ValueError:
            number = math.nan
        if isinstance(number, float) and not math.isfinite(number):
            raise BadValueError("must be an integer" if self.kind == "int" else "must be a number")
        low, high = self.details or (None, None)
        if low is not None and number < low:
            raise BadValueError(f"must be at least {low}")
        if high is not None and number > high:
            raise BadValueError(f"must be at most {high}")


@cache
def load(name: str) -> dict[str, Any]:
    """`oslo`, `policy`, `ceph`, `horizon` or `code`."""
    return json.loads((Path(__file__).parent / "schemas" / f"{name}.json").read_text(encoding="utf-8"))
