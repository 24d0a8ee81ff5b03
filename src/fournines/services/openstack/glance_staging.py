"""Where a controller keeps the data of image imports: a file system of limited size, which is swept regularly."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Host
from fournines.model.resources import Absent, Directory, File, Resource
from fournines.model.steps import Command, Step
from fournines.programs import on_host
from fournines.services.render import periodic

FOLDER = "/var/lib/glance/staging"
_BACKING = "/var/lib/glance-staging.ext4"
_MOUNT = "/usr/local/lib/fournines/glance_staging_mount.py"
_SWEEP = "/usr/local/lib/fournines/glance_staging_sweep.py"
_TAG = "glance-staging"
_DROP_INS = "/etc/systemd/system/glance-api.service.d"
DROP_IN = f"{_DROP_INS}/staging.conf"
IS_IDLE = (
    f'test -z "$(find {FOLDER} -name "*-*-*-*-*" -mmin -1 2>/dev/null;'
    f' find /proc/[0-9]*/fd -lname "{FOLDER}/*" 2>/dev/null)"'
)
"""Passes unless a staged file is open, or so new that its import is about to be requested."""


def resources(host: Host, gigabytes: float | None) -> Iterable[Resource]:
    yield File(path=_MOUNT, content=on_host("glance_staging_mount.py"))
    yield Directory(path=_DROP_INS)
    # A container has no loop devices.
    backing = "tmpfs" if host.container else _BACKING
    mount = f"/usr/bin/systemd-cat -t {_TAG} /usr/bin/python3 -IS {_MOUNT} {FOLDER} glance {backing} {gigabytes or 0:g}"
    # Glance starts even if this fails: guests need images more than anyone needs imports.
    yield File(path=DROP_IN, content=f"[Service]\nExecStartPre=-+{mount}\n")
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
    yield Absent(path=DROP_IN)


def step(host: Host) -> Step:
    """Repairs nothing: it shows why glance-api started without the file system."""
    is_mounted = f"! systemctl -q is-active glance-api || test -L {FOLDER} || mountpoint -q {FOLDER}"
    return Step(
        name="check Glance's staging area",
        host=host.name,
        done=Command.shell(is_mounted, awaits=f"a file system at {FOLDER}"),
        run=Command.shell(f"journalctl -b -o cat -n 5 -t {_TAG}; false", timeout=60),
        retry_delays=(),
        advisory=True,
        remedy="imports fail on this host. Lower services.glance.staging_gigabytes, or free disk space and restart"
        " glance-api, or set services.glance.import_methods to []",
    )
