"""A compute host's `huge_pages`: allocated by a step at once, and by a unit early in each boot."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.protocols import ConfigError
from fournines.model.resources import Absent, File, Resource, Unit
from fournines.model.steps import Command, PreflightCheck, Step
from fournines.programs import on_host
from fournines.services.openstack.nova.onhost.allocate_huge_pages import RECORD
from fournines.services.openstack.nova.options import SERVICE, key_path, options_on
from fournines.services.render import unit

_UNIT = "fournines-huge-pages.service"
_UNITS = "/etc/systemd/system"
_PROGRAM = "/usr/local/lib/fournines/allocate_huge_pages.py"


def _arguments(cloud: Cloud, host: Host) -> tuple[str, ...]:
    pages = options_on(cloud, host).huge_pages
    return (str(pages.page_kilobytes), str(pages.count)) if pages else ()


def _command(*arguments: str, timeout: float = 10) -> Command:
    return Command.piped("allocate_huge_pages.py", *arguments, awaits="the huge pages", timeout=timeout)


def resources(cloud: Cloud, host: Host) -> Iterable[Resource]:
    if arguments := _arguments(cloud, host):
        content = unit(
            "Huge pages for guests",
            # Before daemons and the page cache fragment the memory.
            unit=[
                ("DefaultDependencies", "no"),
                ("After", "local-fs.target dev-hugepages.mount"),
                ("Before", "sysinit.target"),
            ],
            service=[("Type", "oneshot"), ("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} boot {' '.join(arguments)}")],
            wanted_by="sysinit.target",
        )
        yield File(path=_PROGRAM, content=on_host("allocate_huge_pages.py"))
        yield File(path=f"{_UNITS}/{_UNIT}", content=content)
        yield Unit(name=_UNIT, running=None)
    elif cloud.profile.operator_hosts:
        for path in (f"{_UNITS}/sysinit.target.wants/{_UNIT}", f"{_UNITS}/{_UNIT}", _PROGRAM):
            yield Absent(path=path)


def steps(cloud: Cloud) -> Iterable[Step]:
    """Advisory, because other changes must not wait for a host's reboot."""
    for host in cloud.services[SERVICE].hosts if cloud.profile.operator_hosts else ():
        arguments = _arguments(cloud, host)
        released = Command(awaits="the huge pages to be released", argv=("test", "!", "-e", RECORD))
        yield Step(
            name="allocate huge pages" if arguments else "release huge pages",
            host=host.name,
            done=_command("check", *arguments) if arguments else released,
            run=_command("apply", *arguments, timeout=900),
            when="before",
            retry_delays=(),
            remedy=f"move its guests with nines maintain {host.name}, reboot it, then run nines again",
            advisory=True,
        )


def validate(cloud: Cloud, host: Host, reserved_megabytes: int) -> Iterable[ConfigError]:
    pages, loc = options_on(cloud, host).huge_pages, key_path(cloud, host.name, "huge_pages")
    if pages and not cloud.profile.operator_hosts:
        yield ConfigError(loc, "huge_pages: a lab's hosts share this machine's memory; remove the key")
    elif pages and host.memory_gigabytes:
        usable = max(0, host.memory_gigabytes * 1024 - reserved_megabytes)
        if pages.megabytes > usable:
            most = (usable << 10) // pages.page_kilobytes
            text = f"huge_pages: {host.name} has {usable} MiB for guests; lower the count to at most {most}"
            yield ConfigError(loc, text)


def preflight_checks(cloud: Cloud, host: Host, reserved_megabytes: int) -> Iterable[PreflightCheck]:
    if arguments := _arguments(cloud, host):
        found = _command("obstacle", *arguments, str(reserved_megabytes), host.name)
        yield PreflightCheck(host=host.name, found=found, remedy="correct its huge_pages in the cloud file")
