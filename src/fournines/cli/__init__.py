"""The command line. Each module in `verbs/` is one verb: it parses arguments and prints results, nothing more.

To keep start-up fast, a verb imports its dependencies inside its function.
"""

from __future__ import annotations

import os


def main() -> None:
    """Entry point of the console script `nines`."""
    # Avoid needless work at import time: pydantic scans every installed package for plugins, and numpy starts BLAS
    # threads.
    os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "__all__")
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    from fournines.cli.app import run

    run()
