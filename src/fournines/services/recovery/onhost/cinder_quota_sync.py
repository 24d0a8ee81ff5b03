"""cinder_quota_sync.py PROJECT: `cinder-manage quota sync`, which in Cinder 26 prints "fixed" and never commits."""

import sys
from importlib import import_module
from inspect import unwrap
from typing import Any


def refuse_reservations(read: Any) -> Any:
    """A running request may have written its row already, which its commit would count a second time. No new one
    can begin, since the recount has locked the usage."""

    def checked(*arguments: Any) -> Any:
        found = read(*arguments)
        if any(each.delta for each in found):
            raise RuntimeError("a request of the project is in progress")
        return found

    return checked


if __name__ == "__main__":
    manage: Any = import_module("cinder.cmd.manage")
    commands = manage.QuotaCommands
    commands._check_project_sync = manage.db_api.main_context_manager.writer(unwrap(commands._check_project_sync))
    commands._get_reservations = refuse_reservations(commands._get_reservations)
    sys.argv[1:] = ["quota", "sync", f"--project-id={sys.argv[1]}"]
    sys.exit(manage.main())
