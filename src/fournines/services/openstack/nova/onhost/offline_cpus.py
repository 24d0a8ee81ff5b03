"""offline_cpus.py HOST CPU...: exits 0 and says so if one of these CPUs is not online."""

import sys
from pathlib import Path

if __name__ == "__main__":
    online = Path("/sys/devices/system/cpu/online").read_text().strip()
    bounds = [[int(number) for number in each.split("-")] for each in online.split(",")]
    offline = [cpu for cpu in sys.argv[2:] if not any(each[0] <= int(cpu) <= each[-1] for each in bounds)]
    if offline:
        print(f"{sys.argv[1]} has no CPU {offline[0]}: its online CPUs are {online}")
    sys.exit(not offline)
