"""What instance HA asks of the compute hosts' agents, and tells them; joined before `instance_ha.py` on the hosts."""

import hmac
import http.client
import json
import time
import urllib.request
import uuid
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from fournines.services.instance_ha.onhost.instance_ha_apis import AskError

PORT = 9201


def proof(secret: str, boot: str, guests: Iterable[str], verb: str = "admit") -> str:
    """By which a host knows who tells it. `compute_agent.py`, which is another program, makes it alike."""
    return hmac.new(secret.encode(), " ".join([verb, boot, *guests]).encode(), "sha256").hexdigest()


@dataclass
class Watch:
    """What is known of one host from asking it."""

    address: str
    missed: int = 0
    """Answers on end that did not come."""
    said: dict[str, Any] | None = None
    """Its last answer."""
    began: float = 0.0
    """When its nova-compute began, in seconds since the epoch by this clock; 0: not known."""
    fenced: bool = False
    in_vain: bool = False
    """It could not be fenced when that was last tried."""
    fence_error: str = ""
    """Why the last fence of this outage failed."""
    outage: str = ""
    """Random id of its present silence; empty while it answers."""
    confirmed: bool = False
    """The operator confirmed, during this outage, that its power is off."""

    def look(self, timeout: float) -> None:
        try:
            with urllib.request.urlopen(f"http://{self.address}:{PORT}/", timeout=timeout) as answer:
                said = json.load(answer)
            self.began = time.time() - said["nova"] if said.get("nova") else 0.0
            self.said, self.missed, self.fenced, self.in_vain = said, 0, False, False
            self.outage, self.fence_error, self.confirmed = "", "", False
        except (OSError, ValueError, http.client.HTTPException):
            self.missed += 1
            self.outage = self.outage or uuid.uuid4().hex

    def heard(self) -> bool:
        """Just now."""
        return self.said is not None and not self.missed

    def has(self, guest: str, how: str) -> bool:
        """Whether it is `running` there, or `off`, as it said last."""
        return guest in (self.said or {}).get(how, ())

    def tell(self, verb: str, guests: list[str], secret: str) -> None:
        """`admit` its boot, which has these guests; or `end` these. Raises AskError."""
        boot = (self.said or {})["boot"]
        body = json.dumps({"boot": boot, "guests": guests, "proof": proof(secret, boot, guests, verb)}).encode()
        call = urllib.request.Request(f"http://{self.address}:{PORT}/{verb}", body, method="POST")
        try:
            urllib.request.urlopen(call, timeout=5).close()  # noqa: S310 - ours
        except OSError as error:
            raise AskError(f"{self.address} could not be told to {verb}: {error}") from error
