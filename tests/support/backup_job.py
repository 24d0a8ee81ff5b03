"""The backup program with the real age, and with shell scripts in place of MariaDB's clients."""

import json
import os
import subprocess
import sys
from pathlib import Path

from edited_cloud import edited

from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


def new_key(path):
    """Writes a private key, and returns its public key."""
    subprocess.run(["age-keygen", "-o", path], check=True, capture_output=True)
    return subprocess.check_output(["age-keygen", "-y", path], text=True).strip()


class BackupJob:
    """`folder` is the host's root. It also gets `key`, `public`, and the archives in `out`."""

    def __init__(self, folder, more=""):
        self.folder, self.key, self.out = folder, folder / "key", folder / "out"
        self.home = folder / "var/lib/fournines"
        self.home.mkdir(parents=True)
        (folder / "public").write_text(new_key(self.key))
        options = f"recipients_file: {folder}/public, folder: {self.out}, keep: 2, hour: 23, {more}"
        self.cloud = edited(f"services.backup={{{options}}}")

    def rendered(self, index=0):
        host, vault = self.cloud.having("control")[index], Vault(self.folder / "vault")
        resources = catalogue()["backup"].resources(self.cloud, host, vault)
        return {Path(each.path).name: each.content for each in resources if isinstance(each, File)}

    def start(self, verb, dump='echo "$@"', programs=(), **changed):
        """`dump` is the script behind mariadb-dump, and `programs` has others by name. Keywords replace settings."""
        files, folder = self.rendered(), self.folder
        (folder / "program.py").write_text(files["database_backup.py"])
        (folder / "settings").write_text(json.dumps(json.loads(files["backup.json"]) | {"reserve": 0} | changed))
        for name, script in {"mariadb": "cat > /dev/null; echo 11.8", "mariadb-dump": dump, **dict(programs)}.items():
            (folder / name).unlink(missing_ok=True)
            (folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (folder / name).chmod(0o755)
        argv = [sys.executable, "-IS", folder / "program.py", folder / "settings", *verb.split()]
        env, pipe = {"PATH": f"{folder}:{os.environ['PATH']}", "NINES_ROOT": str(folder)}, subprocess.PIPE
        return subprocess.Popen(argv, env=env, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe, text=True)

    def __call__(self, *args, **keywords):
        process = self.start(*args, **keywords)
        output = process.communicate()
        return subprocess.CompletedProcess(process.args, process.returncode, *output)
