"""The time from `pip install` to the first result of `nines watch --os-cloud`, without root and as a member of a lab.

It runs as the user `nobody` with the system's Python, which needs the package python3-venv. pip's cache is empty.
"""

from __future__ import annotations

import json
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from bench import REPOSITORY, row, timed
from openstack.config import OpenStackConfig
from openstack.connection import Connection

from fournines.cli.clouds import connect

UNPRIVILEGED = ("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups")


def measure(home: Path) -> None:
    """`home` has the wheel and a clouds.yaml."""
    env = {
        name: value for name, value in os.environ.items() if not name.startswith(("NINES_", "OS_", "PYTHON", "XDG_"))
    }
    where: dict[str, Any] = {"cwd": home, "env": env | {"HOME": str(home), "PATH": os.defpath}}
    subprocess.run([*UNPRIVILEGED, "python3", "-m", "venv", "venv"], check=True, **where)
    install = [*UNPRIVILEGED, "venv/bin/pip", "-qq", "install", *home.glob("*.whl")]
    installing, _ = timed(lambda: subprocess.run(install, check=True, **where))
    argv, began = (
        [*UNPRIVILEGED, "venv/bin/nines", "watch", "--os-cloud=mine", "--listen=127.0.0.1:0"],
        time.monotonic(),
    )
    with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True, **where) as watch:
        lines: list[str] = []
        for line in watch.stderr or ():
            lines.append(line)
            if ": ok " in line:
                break
        else:
            sys.exit("".join(lines))
        starting = time.monotonic() - began
        watch.terminate()
    row("pip install to the first result", "60 s", f"{installing + starting:.0f} s")
    row("  pip install", "-", f"{installing:.0f} s")
    row("  nines watch --os-cloud", "-", f"{starting:.1f} s")


def main(file: str) -> None:
    cloud, state, _ = connect(file)
    if cloud.provider != "lab":
        sys.exit("this benchmark needs a lab, since it creates a user")
    config = OpenStackConfig(config_files=[str(state.clouds_yaml)], load_envvars=False)
    admin: Any = Connection(config=config.get_one(cloud=cloud.name))
    password = secrets.token_hex(8)
    user = admin.identity.create_user(name=f"bench-{secrets.token_hex(3)}", password=password)
    try:
        admin.grant_role("member", user=user.id, project=admin.current_project_id)
        auth = {"user_id": user.id, "password": password, "project_id": admin.current_project_id}
        with tempfile.TemporaryDirectory() as home:
            ca_file = shutil.copyfile(state.vault().ca_file, f"{home}/ca.pem")
            entry = {"auth": auth | {"auth_url": cloud.url("keystone")}, "cacert": ca_file}
            Path(home, "clouds.yaml").write_text(json.dumps({"clouds": {"mine": entry}}))
            build = [sys.executable, "-m", "hatchling", "build", "--target=wheel", "--directory", home]
            subprocess.run(build, cwd=REPOSITORY, check=True, capture_output=True)
            shutil.chown(home, "nobody")
            measure(Path(home))
    finally:
        admin.identity.delete_user(user)


if __name__ == "__main__":
    main(*sys.argv[1:])
