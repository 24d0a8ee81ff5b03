"""Uploads from the browser. Images go straight to Glance; objects pass through Horizon, and are limited in size."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.services.render import template

MAX_REQUEST_BYTES = 1 << 30
"""Django spools an upload to a temporary file before it authenticates the sender."""
_FORM_BYTES = 1 << 16
"""Room for the rest of the form that carries a file."""


def public_names(cloud: Cloud) -> list[str]:
    """The hosts of the dashboard's URLs, besides the internal VIP."""
    addresses = (each.address for each in cloud.public_vips)
    return [
        *([cloud.public.name] if cloud.public else []),
        *(f"[{address}]" if address.version == 6 else str(address) for address in addresses),
    ]


def glance_cors(cloud: Cloud) -> dict[str, dict[str, list[str]]]:
    """The section of glance-api.conf that lets Horizon's pages upload images. Empty without Horizon."""
    if "horizon" not in cloud.services:
        return {}
    # Origins are compared as text, and browsers omit the default port.
    return {"cors": {"allowed_origin": [f"https://{name}" for name in (*cloud.vip_names, *public_names(cloud))]}}


def size_check() -> str:
    """A script for every page, which rejects too large an object before it is sent, and says why.

    uWSGI closes the connection without a response, and Horizon would not display one.
    """
    return template(
        "horizon-size-check.html.j2", max_bytes=MAX_REQUEST_BYTES - _FORM_BYTES, gib=MAX_REQUEST_BYTES >> 30
    )
