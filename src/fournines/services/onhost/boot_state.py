"""Whether this host is still booting. While all its daemons start at once, each of them responds slowly."""

import subprocess


def is_booting() -> bool:
    """True until systemd has finished the boot transaction."""
    try:
        command = ["systemctl", "is-system-running"]
        state = subprocess.run(command, capture_output=True, text=True, timeout=10, check=False).stdout
    except subprocess.TimeoutExpired:
        return True
    return state.strip() in ("initializing", "starting")
