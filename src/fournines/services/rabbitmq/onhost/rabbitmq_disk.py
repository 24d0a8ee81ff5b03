"""Exits 0, and prints the reason, if the broker is about to get a free-disk limit that this host cannot meet.

    rabbitmq_disk.py HOST CONF FOLDER LIMIT NEEDED TO_INSTALL        sizes in MB

TO_INSTALL is added while the broker has no configuration. A limit that is already configured always passes, so a disk
that fills up later does not block other changes; `nines status` reports that.
"""

import re
import shutil
import sys
from pathlib import Path


def main(host: str, conf: str, folder: str, *megabytes: str) -> int:
    limit, needed, to_install = map(int, megabytes)
    text = Path(conf).read_text(encoding="utf-8") if Path(conf).exists() else ""
    current = re.search(r"^disk_free_limit\.absolute = (\d+)MB$", text, re.MULTILINE)
    if current and int(current[1]) >= limit:
        return 1
    needed += 0 if current else to_install
    free = shutil.disk_usage(next(each for each in (Path(folder), *Path(folder).parents) if each.exists())).free
    if free >= needed * 1_000_000:
        return 1
    print(
        f"{host} has {free // 1_000_000} MB free for {folder} and needs {needed} MB: below its disk_free_limit of "
        f"{limit} MB RabbitMQ raises a disk alarm and blocks all publishers"
    )
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
