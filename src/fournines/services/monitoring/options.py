"""The keys of `services.monitoring`."""

from __future__ import annotations

import re
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, model_validator

from fournines.model.cloud import Cloud
from fournines.model.spec import fields
from fournines.services import Options
from fournines.services.external import HOST_PATTERN, Server, read_password, unusable
from fournines.services.monitoring import NAME


def _url(text: str) -> str:
    if not re.fullmatch(rf"https?://([^\s/@]+@)?{HOST_PATTERN}(:\d{{1,5}})?([/?]\S*)?", text):
        raise ValueError("must be an http or https URL")
    return text


def _mailbox(text: str) -> str:
    if not re.fullmatch(rf"[\w.+=-]+@{HOST_PATTERN}", text, re.ASCII):
        raise ValueError("must be a mail address, such as oncall@example.org")
    return text


Mailbox = Annotated[str, AfterValidator(_mailbox)]


class Webhook(Options):
    url: Annotated[str, AfterValidator(_url)] | None = None
    """Gets a POST in Alertmanager's webhook format."""
    file: fields.Path | None = None
    """Instead of `url`: a file on this machine with a URL that is secret."""

    @model_validator(mode="after")
    def _one_source(self) -> Self:
        if (self.url is None) == (self.file is None):
            raise ValueError("needs either url or file")
        return self

    def resolved(self, key: str) -> str:
        """Raises NinesError."""
        try:
            return self.url or _url(read_password(str(self.file), key))
        except ValueError as error:
            raise unusable(str(self.file), key, f"its content {error}") from None


class Mail(Options):
    to: tuple[Mailbox, ...] = Field(min_length=1)
    """The recipients."""
    sender: Mailbox
    """The From address."""
    server: Server
    """An SMTP server outside this cloud."""
    port: fields.Port = 587
    """465 means implicit TLS."""
    starttls: bool = True
    """Refuse to send without TLS."""
    user: str | None = None
    """The SMTP login."""
    password_file: fields.Path | None = None
    """A file on this machine with its password."""


class Receiver(Options):
    mail: Mail | None = None
    """Sends mail."""
    webhook: Webhook | None = None
    """Calls a URL."""
    severity: tuple[Literal["page", "ticket"], ...] = Field(default=("page", "ticket"), min_length=1)
    """The alerts that it gets."""

    @model_validator(mode="after")
    def _has_a_channel(self) -> Self:
        if not (self.mail or self.webhook):
            raise ValueError("needs mail or webhook")
        return self


class MonitoringOptions(Options):
    receivers: dict[fields.CloudName, Receiver] = Field(default_factory=dict[str, Receiver])
    """Where alerts go, by a name of your choice."""
    dead_mans_switch: Webhook | None = None
    """Called every minute while alerting works, for an outside service that pages when the calls stop."""
    site_prometheus: bool = False
    """Deploy only the exporters, open to the management network. `nines alerts` prints the targets and rules."""
    ca_file: fields.Path | None = None
    """CA certificates for the receivers. Default: those of the system."""
    check_seconds: int = Field(default=120, ge=20, le=600)
    """The interval of the health checks. A silent host, or a daemon that starts or stops, triggers them at once."""
    pending_seconds: int = Field(default=15, ge=15, le=600)
    """How long a problem must last before it is an alert."""
    retention_days: int = Field(default=70, ge=1, le=36_500)
    """How long metrics and the history of alerts are stored."""
    retention_gigabytes: int = Field(default=10, ge=1, le=1_000_000)
    """Size on each monitoring host above which the oldest metrics are deleted early."""


def options(cloud: Cloud) -> MonitoringOptions:
    return MonitoringOptions.model_validate(cloud.services[NAME].options)
