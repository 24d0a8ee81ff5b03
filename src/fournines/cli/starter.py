"""The files of `nines init`."""

from __future__ import annotations

import re
from pathlib import Path

from fournines.bundled import EXAMPLES
from fournines.errors import NinesError, SpecError
from fournines.model.find import cloud_names
from fournines.model.spec.problems import show


def example(preset: str, name: str | None) -> str:
    """The text of an example, with `name` as the cloud's name if given. Raises SpecError."""
    presets = cloud_names(EXAMPLES)
    if preset not in presets:
        raise SpecError(f"unknown preset {show(preset)}", f"choose from {', '.join(presets)}", code="FILE-NOT-FOUND")
    text = (EXAMPLES / f"{preset}.yaml").read_text(encoding="utf-8")
    return re.sub(r"(?m)^name: \S+", f"name: {name}", text, count=1) if name else text


def write_new(path: Path, text: str) -> None:
    """Create the file and its folder. Raises NinesError, also if the file exists."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("x", encoding="utf-8") as file:
            file.write(text)
    except OSError as error:
        remedy = "choose another file with --name or --out"
        raise NinesError(f"cannot create {path}: {error.strerror}", remedy, code="INIT-WRITE-FAILED") from None
