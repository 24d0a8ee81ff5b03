"""Finds a cloud file by name or path."""

from __future__ import annotations

import difflib
import os
from pathlib import Path

from fournines.bundled import EXAMPLES
from fournines.errors import SpecError

OWN = Path("clouds")
"""The operator's cloud files, relative to the working directory."""


def find_cloud(name_or_path: str | None = None) -> Path:
    """Use a path (with a slash or .yaml) as given; look up a bare name in `./clouds/`, then among the examples.

    None means $NINES_CLOUD, else `lab`. Raises SpecError, suggesting a similar name, if the file does not exist.
    """
    wanted = name_or_path or os.environ.get("NINES_CLOUD") or "lab"
    if "/" in wanted or wanted.endswith((".yaml", ".yml")):
        path = Path(wanted)
        folders = [path.parent]
        candidates = [path]
    else:
        folders = [OWN, EXAMPLES]
        candidates = [folder / f"{wanted}.yaml" for folder in folders]
    for candidate in candidates:
        if _exists(candidate):
            return candidate
    available = cloud_names(*folders)
    stem = Path(wanted).stem
    prefixed = [name for name in available if stem and name.startswith(stem)]
    near = prefixed or difflib.get_close_matches(stem, available, n=1, cutoff=0.5)
    hint = f"did you mean {near[0]}?" if near else f"choose from {', '.join(available[:24])}" if available else ""
    source = "" if name_or_path else " (from NINES_CLOUD)" if os.environ.get("NINES_CLOUD") else " (the default)"
    searched = " and ".join(str(folder) for folder in folders)
    message = f"no cloud file {wanted!r}{source} in {searched}" + (f"; {hint}" if hint else "")
    raise SpecError(message, "give a path, or the name of a file in clouds/", code="FILE-NOT-FOUND")


def cloud_names(*folders: Path) -> list[str]:
    """The names of the cloud files in these folders, sorted."""
    return sorted({file.stem for folder in folders for file in _files(folder)})


def _exists(path: Path) -> bool:
    try:
        return path.exists()
    except (OSError, ValueError):
        return False


def _files(folder: Path) -> list[Path]:
    try:
        return [file for file in folder.iterdir() if file.suffix in (".yaml", ".yml")]
    except (OSError, ValueError):
        return []
