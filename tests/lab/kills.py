"""Kills `nines` with SIGKILL in the middle of its work."""

import random
import re
import subprocess

from running_lab import NINES


def _start(lab, args):
    argv = [NINES, *args, "--cloud", lab.file]
    return subprocess.Popen(
        argv, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
    )


def kill_at(lab, pattern, *args):
    """Kill it at the first line of progress that matches."""
    with _start(lab, args) as process:
        output = []
        for line in process.stderr:
            output.append(line)
            if re.search(pattern, line):
                break
        process.kill()
    assert process.returncode == -9, "".join(output)


def kill_at_random(lab, within_s, *args, times=10):
    """Start and kill it repeatedly. A run that ends earlier must succeed."""
    choice = random.Random(1)
    for _ in range(times):
        with _start(lab, args) as process:
            try:
                errors = process.communicate(timeout=choice.uniform(1, within_s))[1]
            except subprocess.TimeoutExpired:
                process.kill()
            else:
                assert process.returncode == 0, errors
