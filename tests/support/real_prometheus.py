"""A real Prometheus on loopback, backfilled with what the exporter would have served."""

from __future__ import annotations

import contextlib
import re
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path


def scraped(exposition: bytes, host: str = "") -> list[str]:
    """The samples in OpenMetrics' format, with the labels of that compute host or of a controller's agent."""
    target = f'job="compute",instance="{host}",host="{host}"' if host else 'job="central",instance="local"'
    return [line.replace("{", f"{{{target},", 1).removesuffix("000") for line in exposition.decode().split("\n")[:-1]]


@contextlib.contextmanager
def prometheus(folder: Path, samples: Iterable[str]) -> Iterator[str]:
    """Yields its URL."""
    ordered = sorted(samples, key=lambda line: int(line.rpartition(" ")[2]))
    (folder / "samples").write_text("\n".join([*ordered, "# EOF\n"]))
    (folder / "config").write_text("{}")
    backfill = ["promtool", "tsdb", "create-blocks-from", "--max-block-duration=999h", "openmetrics", "samples", "data"]
    subprocess.run(backfill, cwd=folder, check=True, stdout=subprocess.DEVNULL)
    flags = ["--config.file=config", "--storage.tsdb.path=data", "--storage.tsdb.retention.time=99y"]
    argv = ["prometheus", *flags, "--web.listen-address=127.0.0.1:0"]
    with subprocess.Popen(argv, cwd=folder, stderr=subprocess.PIPE, text=True) as server:
        try:
            log = ""
            while not ((address := re.search(r"127\.0\.0\.1:[1-9]\d*", log)) and "Server is ready" in log):
                line = server.stderr.readline()
                assert line, log
                log += line
            yield f"http://{address[0]}"
        finally:
            server.kill()
