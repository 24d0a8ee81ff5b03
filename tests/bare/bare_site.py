"""The gate's hosts and cloud file. As a program, `install` prints the file's path and `remove` deletes everything."""

import shutil
import sys
from contextlib import contextmanager
from pathlib import Path

from bare_hosts import DISK, NETWORKS, BareHost, Rack
from cloud_files import with_rare_checks

from fournines.state import State

RACK = Rack(
    "rack",
    78,
    (
        *(BareHost(f"c{number}", 10 + number, NETWORKS, (DISK,)) for number in (1, 2, 3)),
        *(BareHost(f"g{number}", 40 + number, NETWORKS[:3]) for number in (1, 2)),
    ),
)


def install():
    """Start the hosts and return the cloud file. With --keep, the file retains the edits of earlier tests."""
    RACK.install()
    file = RACK.state.folder / "site.yaml"
    text = with_rare_checks(Path(__file__).with_name("site.yaml").read_text())
    text = text.replace("key: SSH_KEY", f"key: {RACK.ssh_key}")
    if not file.exists():
        file.write_text(text.replace("file: BMC_PASSWORD_FILE", f"file: {RACK.bmc_password_file}"))
    return file


def remove():
    """Remove the hosts and the cloud's state folder, which is valid only for them."""
    RACK.remove()
    shutil.rmtree(RACK.state.folder)
    shutil.rmtree(State("site").folder)


@contextmanager
def installed(keep):
    """The hosts and their cloud file. `keep`: reuse those of an earlier run, and leave them running."""
    from running_lab import RunningLab

    if not keep:
        remove()
    try:
        yield RunningLab(install())
    finally:
        if not keep:
            remove()


if __name__ == "__main__":
    print({"install": install, "remove": remove}[sys.argv[1]]() or "removed")
