"""Lowers a lab host's CPU weight to a quarter for a while: a real host's boot takes no CPU from the serving hosts."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from fournines.hosts.lab.cgroups import EXEC, Group

# Lowers the CPU weight during boot. It runs in the host's cgroup and dies with the host; `$4` is the host's init. It
# waits at most `$5` seconds for the boot, which may depend on another host, then at most `$6` more until the host has
# used less than a tenth of a core for three seconds.
_BOOT = """
file=$1 less=$2 usual=$3 init=$4 end=$(($(date +%s) + $5)) loads=$6 stat=$7
shift 7
echo "$less" >"$file"
until "$@" | grep -qE '^(running|degraded)$' || [ "$(date +%s)" -ge "$end" ]; do
    kill -0 "$init" 2>/dev/null || exit
    sleep 1
done
calm=0 was=0 end=$(($(date +%s) + loads))
until [ $calm -ge 3 ] || [ "$(date +%s)" -ge "$end" ]; do
    kill -0 "$init" 2>/dev/null || exit
    sleep 1
    now=$(sed -n 's/^usage_usec //p' "$stat")
    if [ $((now - was)) -lt 100000 ]; then calm=$((calm + 1)); else calm=0; fi
    was=$now
done
echo "$usual" >"$file"
"""
# Lowers the CPU weight from `$5` seconds after the file `$4` appears until it is removed; waits at most `$6` for it.
_WHILE = """
file=$1 less=$2 usual=$3 flag=$4 end=$(($(date +%s) + $6))
until [ -e "$flag" ]; do
    [ "$(date +%s)" -lt "$end" ] || exit
    sleep 0.5
done
sleep "$5"
echo "$less" >"$file"
while [ -e "$flag" ]; do sleep 1; done
echo "$usual" >"$file"
"""
_TIMEOUT_S = 600
_BOOT_TIMEOUT_S = 240
"""Far below the units' start timeout: on saturated cores, a throttled host's daemons would reach it and start over."""
_SETTLE_TIMEOUT_S = 90


def during_boot(
    group: Group, share: int, init: int, inside: Callable[[Sequence[str]], list[str]], *, loads_late: bool
) -> None:
    """Start the throttle and return. `share`: the host's relative weight. `inside` wraps a command for the host."""
    if lowered := _weights(group, share):
        limits = [str(_BOOT_TIMEOUT_S), str(_SETTLE_TIMEOUT_S if loads_late else 0)]
        booted = inside(["timeout", str(_BOOT_TIMEOUT_S), "systemctl", "is-system-running", "--wait"])
        args = [*lowered, str(init), *limits, str(group.unified / "cpu.stat"), *booted]
        group.start(["sh", "-c", _BOOT, "nines", *args], EXEC)


def while_exists(group: Group, share: int, flag: str, after: float) -> None:
    """Start the throttle and return. It applies from `after` seconds after the file `flag` appears."""
    if lowered := _weights(group, share):
        group.start(["sh", "-c", _WHILE, "nines", *lowered, flag, str(after), str(_TIMEOUT_S)], EXEC)


def _weights(group: Group, share: int) -> list[str]:
    """The CPU weight file, the lowered value and the normal value; empty without the cpu controller."""
    if not (weight := group.weight()):
        return []
    full = weight[1] * share
    return [str(weight[0]), str(full // 4), str(full)]
