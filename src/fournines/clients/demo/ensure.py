"""The demo guest for `nines up`: a guest that responds is left unchanged."""

from __future__ import annotations

import time

from fournines.clients.demo import balancer
from fournines.clients.demo.ask import answer
from fournines.clients.demo.build import build
from fournines.clients.demo.find import Guest, find
from fournines.events import Event, Observer
from fournines.model.cloud import Cloud
from fournines.state import State


def ensure(cloud: Cloud, state: State, observer: Observer) -> Guest:
    """Return the guest if it responds, which takes a few requests; otherwise `build` it. Raises as `build`."""
    began = time.monotonic()
    guest = find(cloud, state.vault())
    if guest is None or answer(guest.address, guest.server) is None or (balancer.wanted(cloud) and not guest.balancer):
        return build(cloud, state, observer)
    observer(Event("done", "demo", f"{guest.url} responds", seconds=time.monotonic() - began))
    return guest
