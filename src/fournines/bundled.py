"""Folders of the repository that a wheel carries inside the package (see pyproject.toml)."""

from __future__ import annotations

from pathlib import Path

_PACKAGE = Path(__file__).resolve().parent


def _folder(name: str) -> Path:
    return _PACKAGE / name if (_PACKAGE / name).is_dir() else _PACKAGE.parent.parent / name


EXAMPLES = _folder("clouds")
MANUAL = _folder("docs")
