"""The demo's guest as `up` has it: one that answers is left as it is."""

from __future__ import annotations

import time

from fournines.clients.demo.ask import answer
from fournines.clients.demo.build import build
from fournines.clients.demo.find import Guest, find
from fournines.events import Event, Observer
from fournines.model.cloud import Cloud
from fournines.state import State


def ensure(cloud: Cloud, state: State, observer: Observer) -> Guest:
    """Two requests and an answer where it is well; else what is missing is made. Raises what `build` raises."""
    began = time.monotonic()
    guest = find(cloud, state.vault())
    if guest is None or answer(guest.address, guest.server) is None:
        return build(cloud, state, observer)
    observer(Event("done", "demo", f"{guest.url} answers", seconds=time.monotonic() - began))
    return guest
