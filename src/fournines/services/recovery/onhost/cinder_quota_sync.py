"""cinder_quota_sync.py PROJECT: `cinder-manage quota sync`, which in Cinder 26 prints "fixed" and never commits."""

import sys
from importlib import import_module
from inspect import unwrap
from typing import Any

if __name__ == "__main__":
    manage: Any = import_module("cinder.cmd.manage")
    commands = manage.QuotaCommands
    commands._check_project_sync = manage.db_api.main_context_manager.writer(unwrap(commands._check_project_sync))
    sys.argv[1:] = ["quota", "sync", f"--project-id={sys.argv[1]}"]
    sys.exit(manage.main())
