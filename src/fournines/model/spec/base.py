"""The base class of the spec's models."""

from __future__ import annotations

from typing import Any, cast

from pydantic import ConfigDict, model_validator

from fournines.model.spec.shorthands import ScalarLists


class Model(ScalarLists):
    model_config = ConfigDict(extra="forbid", frozen=True, use_attribute_docstrings=True)

    @model_validator(mode="before")
    @classmethod
    def _drop_empty_keys(cls, data: object) -> object:
        """Ignore a known key without a value, such as `racks:` with everything below it commented out."""
        if not isinstance(data, dict) or None not in data.values():
            return cast("object", data)
        known = cls.model_fields
        return {
            key: value for key, value in cast("dict[str, Any]", data).items() if value is not None or key not in known
        }
