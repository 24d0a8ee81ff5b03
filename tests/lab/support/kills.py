"""Kills `nines` with SIGKILL in the middle of its work."""

import random
import re
import subprocess
import threading
import time

from running_lab import NINES


def _killed(lab, args, pattern, delay_s):
    """Kill it that long after the first line of progress that matches. False: it succeeded before that."""
    argv, output = [NINES, *args, "--cloud", lab.file], []
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE}
    print(time.strftime("%T"), "nines", *args)
    with subprocess.Popen(argv, **streams, text=True) as process:
        timer = threading.Timer(delay_s, process.kill)
        try:
            for line in process.stderr:
                print(line, end="", flush=True)
                output.append(line)
                if timer.ident is None and re.search(pattern, line):
                    timer.start()
            process.wait()
        finally:
            timer.cancel()
            process.kill()
    assert process.returncode in (0, -9), "".join(output)
    print("killed" if process.returncode else "finished")
    return process.returncode == -9


def kill_at(lab, pattern, *args):
    """Kill it at the first line of progress that matches."""
    assert _killed(lab, args, pattern, 0), f"no line matched {pattern}"


def kill_at_random(lab, within_s, *args, times=10, after=()):
    """Start it repeatedly, and kill it a random time after its first output. A run that ends earlier must succeed.

    `after`: patterns of progress lines, in order. There is then one kill after each, or after a later one if a run has
    passed it, so that the kills cover a long operation on a machine of any speed.
    """
    choice = random.Random(1)
    for index in range(len(after) or times):
        _killed(lab, args, "|".join(after[index:]), choice.uniform(0, within_s))
