"""The folders of a controller that customers' requests fill. Each is a file system of fixed size, so that a full one
fails only such requests, and not the database or the broker."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Annotated

from pydantic import Field

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command, Step
from fournines.programs import on_host
from fournines.services.openstack.common.onhost.scratch_mount import STAMP

Gigabytes = Annotated[float, Field(ge=0.1, le=100_000)]
_MOUNT = "/usr/local/lib/fournines/scratch_mount.py"


@dataclass(frozen=True, slots=True, kw_only=True)
class Area:
    service: str
    """Also the Unix user that owns the area."""
    name: str
    """The service's option NAME_gigabytes sets its size."""
    unit: str
    """The unit that writes there, without `.service`. The area is mounted or resized when it starts."""
    max_gigabytes: int
    """Of the default size on a disk."""
    container_gigabytes: int
    """The default size in a container, which has no loop devices. It takes memory only for what it holds."""
    purpose: str
    """What fails without it, in the plural."""
    temporary: bool = True
    """Its files are of no use once the unit has stopped."""

    @property
    def folder(self) -> str:
        return f"/var/lib/{self.service}/{self.name}"

    @property
    def drop_in(self) -> str:
        return f"/etc/systemd/system/{self.unit}.service.d/{self.name}.conf"

    @property
    def _tag(self) -> str:
        return f"{self.service}-{self.name}"

    @property
    def _option(self) -> str:
        return f"services.{self.service}.{self.name}_gigabytes"

    def added_to(self, resources: Iterable[Resource], host: Host, gigabytes: float | None) -> Iterable[Resource]:
        """A service's resources, with the area for its unit. `gigabytes`: the option's value."""
        yield File(path=_MOUNT, content=on_host("scratch_mount.py"))
        yield Directory(path=self.drop_in.rpartition("/")[0])
        commands = "".join(f"ExecStartPre={each}\n" for each in self._before_start(host, gigabytes))
        yield File(path=self.drop_in, content=f"[Service]\n{commands}")
        for each in resources:
            if isinstance(each, Unit) and each.name == f"{self.unit}.service":
                yield replace(each, reads=(*each.reads, self.drop_in))
            else:
                yield each

    def step(self, host: Host) -> Step:
        """Repairs nothing: it shows why the unit started without the file system."""
        is_mounted = f"! systemctl -q is-active {self.unit} || test -L {self.folder} || mountpoint -q {self.folder}"
        return Step(
            name=f"check {self.service.title()}'s {self.name} area",
            host=host.name,
            done=Command.shell(is_mounted, awaits=f"a file system at {self.folder}"),
            run=Command.shell(f"journalctl -b -o cat -n 5 -t {self._tag}; false", timeout=60),
            retry_delays=(),
            advisory=True,
            remedy=f"{self.purpose} fail on this host. Lower {self._option},"
            f" or free disk space and restart {self.unit}",
        )

    def _before_start(self, host: Host, gigabytes: float | None) -> Iterable[str]:
        if self.temporary:
            # A killed daemon leaves whole disk images behind. They go first, so that a new area need not take them in.
            others = f"! -name {STAMP} ! -name lost+found"
            yield f"-/usr/bin/find {self.folder} -mindepth 1 -maxdepth 1 {others} -exec rm -rf {{}} +"
        backing = "tmpfs" if host.container else f"/var/lib/{self._tag}.ext4"
        default = self.container_gigabytes if host.container else self.max_gigabytes
        arguments = f"{self.folder} {self.service} {backing} {gigabytes or 0:g} {default} {self._option}"
        # The unit starts even if this fails: most of its work needs no area. One at a time, since each measures what
        # the others have left.
        mount = f"/usr/bin/flock /run/fournines-scratch.lock /usr/bin/python3 -IS {_MOUNT} {arguments}"
        yield f"-+/usr/bin/systemd-cat -t {self._tag} {mount}"


def packages(cloud: Cloud, service: str) -> tuple[str, ...]:
    """What the hosts of a service with an area need. A standby region has its packages before it runs it."""
    hosts = cloud.services[service].hosts if service in cloud.services else cloud.having("control")
    return () if all(host.container for host in hosts) else ("e2fsprogs",)


STAGING = Area(
    service="glance",
    name="staging",
    unit="glance-api",
    max_gigabytes=50,
    container_gigabytes=1,
    purpose="imports",
    temporary=False,
)
CONVERSION = Area(
    service="cinder",
    name="conversion",
    unit="cinder-volume",
    max_gigabytes=100,
    container_gigabytes=4,
    purpose="conversions between images and volumes",
)
UPLOADS = Area(
    service="horizon",
    name="uploads",
    unit="horizon",
    max_gigabytes=8,
    container_gigabytes=2,
    purpose="large uploads through the dashboard",
)
