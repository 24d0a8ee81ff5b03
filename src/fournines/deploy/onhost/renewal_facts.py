"""`renewal_facts.py CONFIG JOB` prints why this host does not renew its certificates, as a JSON list of messages."""

import json
import sys
import time
from pathlib import Path

from fournines.commands import output_of
from fournines.deploy.agent import renewal_rule


def overdue(files: "dict[str, renewal_rule.Series]", now: float) -> "list[str]":
    found: list[str] = []
    for path, series in files.items():
        content = Path(path).read_text(errors="replace") if Path(path).is_file() else ""
        held = renewal_rule.position(series, content)
        if held is None:
            found.append(f"{path} is not the certificate that nines installed")
        elif renewal_rule.expected(series, held, now) != held:
            found.append(f"{path} is overdue")
    return found


def problems(config: str, job: str) -> "list[str]":
    if not Path(config).exists():
        return ["renewal is not installed"]
    found = overdue(json.loads(Path(config).read_text())["files"], time.time())
    show = ("systemctl", "show", "--value", "--property=ActiveState", f"{job}.timer", f"{job}.service")
    timer, service = output_of(*show).split()
    if timer != "active":
        found.append(f"{job}.timer is {timer}")
    if service == "failed":
        found.append(f"the last run of {job}.service failed")
    return found


if __name__ == "__main__":
    print(json.dumps(problems(*sys.argv[1:])))
