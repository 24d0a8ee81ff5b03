"""Where a controller keeps the data of image imports: a file system of limited size, which is swept regularly."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.resources import Absent, File, Resource
from fournines.programs import on_host
from fournines.services.openstack.common.scratch import STAGING
from fournines.services.render import periodic

FOLDER = STAGING.folder
_SWEEP = "/usr/local/lib/fournines/glance_staging_sweep.py"
IS_IDLE = (
    f'test -z "$(find {FOLDER} -name "*-*-*-*-*" -mmin -1 2>/dev/null;'
    f' find /proc/[0-9]*/fd -lname "{FOLDER}/*" 2>/dev/null)"'
)
"""Passes unless a staged file is open, or so new that its import is about to be requested."""


def sweeper() -> Iterable[Resource]:
    yield File(path=_SWEEP, content=on_host("glance_staging_sweep.py"))
    yield from periodic(
        "glance-staging",
        "Removal of staged images that nothing will import",
        "OnCalendar=*:0/5",
        needs=("ConditionPathExistsGlob", f"{FOLDER}/*-*-*-*-*"),
        service=[("User", "glance"), ("ExecStart", f"/usr/bin/python3 {_SWEEP} {FOLDER}")],
    )


def removal() -> Iterable[Resource]:
    """The file system stays until the next boot, and its file until the operator deletes it."""
    yield Absent(path=STAGING.drop_in)
