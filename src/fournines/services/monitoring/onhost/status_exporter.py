"""`status_exporter.py SOURCES FOLDER ARGUMENT...` unpacks nines into the folder, and runs its status exporter."""

import json
import runpy
import site
import sys
from pathlib import Path


def unpack(sources: str, folder: str) -> None:
    for name, text in json.loads(Path(sources).read_text()).items():
        path = Path(folder, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    sys.path.insert(0, folder)


if __name__ == "__main__":
    # It runs with -S: OpenStack's startup hook, a .pth file, would shadow some of nines' packages with its own copies.
    sys.path += site.getsitepackages()
    unpack(sys.argv.pop(1), sys.argv.pop(1))
    runpy.run_module("fournines.ops.alerts.exporter", run_name="__main__")
