"""The desired state of a host as plain data.

Services yield these resources. The planner sends them as JSON to the agent on each host, which reads the actual state
in one pass and returns the differences. A new kind needs a handler in `deploy/agent/kinds.py` and a fixture in
`tests/unit/deploy/fixtures/`.

Modes are integers (0o644). Text content is UTF-8. A value marked secret is masked in every diff, log and journal.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import Any, ClassVar


@dataclass(frozen=True, slots=True, kw_only=True)
class Resource:
    """One item of a host's desired state."""

    kind: ClassVar[str] = ""

    def as_data(self) -> dict[str, Any]:
        """JSON-ready mapping with `kind` and every field."""
        return {"kind": self.kind, **{each.name: getattr(self, each.name) for each in fields(self)}}


@dataclass(frozen=True, slots=True, kw_only=True)
class Package(Resource):
    """A Debian package is installed (any version)."""

    kind = "package"
    name: str
    suite: str = ""
    """The apt suite that it is installed from if it is missing, if not the host's own."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MinimumVersion(Resource):
    """A Debian package is at least of this version, if it is installed. An older one is upgraded, unless it is held."""

    kind = "minimum-version"
    name: str
    version: str
    loaded_with: str
    """After an upgrade, the units that read this file restart."""


@dataclass(frozen=True, slots=True, kw_only=True)
class User(Resource):
    """A system user exists, with these supplementary groups at least."""

    kind = "user"
    name: str
    groups: tuple[str, ...] = ()
    home: str = "/nonexistent"
    shell: str = "/usr/sbin/nologin"


@dataclass(frozen=True, slots=True, kw_only=True)
class Directory(Resource):
    kind = "directory"
    path: str
    owner: str = "root"
    group: str = "root"
    mode: int = 0o755


@dataclass(frozen=True, slots=True, kw_only=True)
class File(Resource):
    """A file with exactly this content, written atomically."""

    kind = "file"
    path: str
    content: str
    owner: str = "root"
    group: str = "root"
    mode: int = 0o644
    secret: bool = False
    once: bool = False
    """Write the file only if it is missing; afterwards the daemon owns its content."""
    before_packages: bool = False
    """Write the file before installing packages, for Debian's maintainer scripts. Root-owned; its folder must exist."""
    oslo: tuple[str, ...] = ()
    """For an OpenStack INI file: the oslo-config-generator namespaces that define its options, the service's own first.
    An unknown option is rejected before anything is written."""
    oslo_groups: tuple[tuple[str, str], ...] = ()
    """(section, group): a dynamically named section, such as a storage backend's, accepts the options of that group.
    A section with an `auth_type` always accepts the options of that keystoneauth plugin."""
    oslo_unchecked: tuple[tuple[str, str], ...] = ()
    """(section, option): accepted although no namespace defines it."""

    @classmethod
    def private(cls, path: str, content: str, owner: str = "root", group: str = "", **fields: Any) -> File:
        """A secret file that only its owner can read, and `group` if one is named."""
        fields.setdefault("mode", 0o640 if group else 0o600)
        return cls(path=path, content=content, owner=owner, group=group or owner, secret=True, **fields)


@dataclass(frozen=True, slots=True, kw_only=True)
class Link(Resource):
    kind = "link"
    path: str
    target: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Absent(Resource):
    """Nothing exists at this path (a folder only when empty)."""

    kind = "absent"
    path: str
    before_packages: bool = False
    """Remove it before installing packages."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Sysctl(Resource):
    """A kernel setting, applied now and at boot (one file per key in /etc/sysctl.d)."""

    kind = "sysctl"
    key: str
    value: str
    optional: bool = False
    """Skip the setting if the kernel lacks it, instead of failing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Mount(Resource):
    """A file system is mounted now and at boot (/etc/fstab)."""

    kind = "mount"
    path: str
    source: str
    fstype: str
    options: str = "defaults"


@dataclass(frozen=True, slots=True, kw_only=True)
class Disk(Resource):
    """A whole disk for a daemon: present, large enough, the expected drive, and either blank or already the daemon's.

    Any other disk is rejected before anything is changed.
    """

    kind = "disk"
    path: str
    minimum: int
    """Bytes."""
    serial: str | None
    """The drive's serial number; None: any."""
    ours: str | tuple[str, ...]
    """The signature at the start of a disk that the daemon has already initialised, or each possible one. That of
    a LUKS2 volume is the lines `LUKS` and its label."""
    called: str
    """The name by which the operator allows wiping the disk (`--wipe`)."""
    had: str
    """A file that contains `path` in double quotes once the daemon has been given the disk. A disk that fails after
    that is not rejected."""
    wipe: bool = False
    """Foreign data on the disk may be destroyed, unless the disk is in use."""
    other_encryption: tuple[str, ...] = ()
    """The daemon's signatures with the opposite encryption setting. Such a disk is neither used nor wiped."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity(Resource):
    """The host has the expected hostname and interfaces. The operator configures these; a mismatch is rejected before
    anything is changed."""

    kind = "identity"
    name: str
    """The hostname."""
    addresses: tuple[tuple[str, int], ...]
    """Each address with the minimum MTU of its interface."""
    bridged: tuple[str, str] | None = None
    """The address whose interface becomes a port of the external bridge, and that bridge's name."""
    devices: tuple[tuple[str, int, str], ...] = ()
    """Each interface without an address, with its minimum MTU and its physical network."""
    routes: tuple[tuple[str, str, str, str], ...] = ()
    """For each subnet behind a router: the host's address, a peer there, the subnet, and the host's gateway."""
    vlans: tuple[tuple[str, int, int, str], ...] = ()
    """Each range of guests' VLANs: the device, the first and last ID, and its key in the cloud file."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Unit(Resource):
    """A systemd unit: enabled, running, and restarted or reloaded exactly when one of its input files has changed.

    The agent stores, on the host, the digests of `reads` and `reload_reads` from the last start or reload. A unit whose
    digest differs is stale, so a run killed between writing a file and restarting the unit loses no restart.
    """

    kind = "unit"
    name: str
    """With its suffix: `mariadb.service`."""
    enabled: bool | None = True
    """None: leave unchanged (Pacemaker manages the unit)."""
    running: bool | None = True
    """None: never started, stopped or restarted by the agent; reloaded while it runs."""
    masked: bool = False
    managed: bool = False
    """With `running=None`: restarted while it runs, if it is stale. Its OCF agent must tolerate that."""
    reads: tuple[str, ...] = ()
    """Paths of `File` resources whose change makes the running unit stale: it is restarted."""
    reload_reads: tuple[str, ...] = ()
    """Paths for which a reload is enough, mostly certificates."""
    disks: tuple[str, ...] = ()
    """Disks that the unit requires. While one has failed, the unit is neither started nor restarted."""
    reload_interrupts: bool = False
    """A reload replaces the process, so it is planned and guarded like a restart."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Leftovers(Resource):
    """No orphaned unit runs: one that nines started and that no service on the host declares any more.

    A template instance (`ceph-osd@3.service`) is exempt while the host has other instances: its service stops it once
    that is safe.
    """

    kind = "leftovers"
