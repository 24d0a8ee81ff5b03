"""The base class of configuration formats, and what they share: precedence, and values from files."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import cast

from fournines.errors import NinesError
from fournines.model.cloud import Cloud, Host
from fournines.model.overrides import Objection, Overrides, file_of, files_in
from fournines.model.resources import File
from fournines.services.protocols import Overridable

_MAX_FILE_BYTES = 1 << 16


class BadValueError(ValueError):
    """Why a value cannot be written. The text never contains the value, which may be a secret."""


@dataclass(frozen=True, slots=True)
class Setting:
    """One option that the operator sets."""

    section: str
    """Empty in a format without sections."""
    name: str
    """Like `section`, in the spelling of the schema."""
    value: object
    loc: tuple[str, ...]


class Format(ABC):
    """A format of configuration files. Instances are stateless."""

    def sources(self, service: Overridable) -> tuple[str, ...]:
        """The services whose `config` reaches this one's files, the most specific last."""
        return (service.name,)

    def hosts(self, cloud: Cloud, service: Overridable) -> Iterable[Host]:
        """The hosts that the service's `config` reaches."""
        return cloud.services[service.name].hosts

    @abstractmethod
    def settings(self, entry: Overrides) -> Iterable[Setting]:
        """The options of an entry's `config`."""

    @abstractmethod
    def objections(self, cloud: Cloud, service: Overridable, entry: Overrides) -> Iterable[Objection]:
        """The errors in an entry's `config`."""

    @abstractmethod
    def applied(
        self, cloud: Cloud, service: Overridable, host: Host, files: Sequence[File], entries: Sequence[Overrides]
    ) -> Iterable[File]:
        """The service's files with these entries, of which the last wins."""


def layers(cloud: Cloud, services: Sequence[str], host: str | None) -> list[Overrides]:
    """These services' entries that apply on a host, by rising precedence: the host's own come last."""
    found = [cloud.services[name].overrides for name in services if name in cloud.services]
    return [each[scope] for scope in dict.fromkeys((None, host)) for each in found if scope in each]


def unchecked(entries: Iterable[Overrides]) -> set[str]:
    return {name for entry in entries for name in entry.unchecked}


def mapping(value: object) -> Mapping[str, object] | None:
    """The value, if it is a mapping other than `{file: PATH}`."""
    return (
        cast("Mapping[str, object]", value)
        if isinstance(value, dict) and file_of(cast("object", value)) is None
        else None
    )


def path_objections(setting: Setting) -> Iterator[Objection]:
    for path in files_in(setting.value):
        if not path.startswith(("/", "~/")) or not path.isprintable():
            # Not echoed: it may be the secret itself.
            yield Objection(setting.loc, "`file` must be a path that starts with / or ~/")


def read(path: str, setting: Setting) -> str:
    """The text of the operator's file, without its final newline. Raises NinesError."""
    try:
        with Path(path).expanduser().open("rb") as file:
            data = file.read(_MAX_FILE_BYTES + 1)
        if len(data) > _MAX_FILE_BYTES:
            raise unusable(setting, f"{path} is larger than {_MAX_FILE_BYTES >> 10} KiB")
        text = data.decode().replace("\r\n", "\n").removesuffix("\n")
    except OSError as error:
        raise unusable(setting, f"cannot read {path}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise unusable(setting, f"{path} is not UTF-8 text") from None
    if not text:
        raise unusable(setting, f"{path} is empty")
    return text


def unusable(setting: Setting, why: str) -> NinesError:
    remedy = "put only the value into that file, on this machine"
    return NinesError(f"{'.'.join(setting.loc)}: {why}", remedy, code="OVERRIDE-FILE")
