"""Gives a new or rebuilt guest a TPM only if its flavor has one.

Nova cannot move a running guest with a TPM, and lets any member ask for one by an image's property. Flavors are the
operator's. Turning TPMs off on the hosts would not do: nova-compute does not start while such a guest is there.
"""

from functools import wraps
from importlib import import_module
from typing import Any

_REFUSAL = (
    "The image asks for a TPM (hw_tpm_version), which the flavor does not offer. Choose a flavor with hw:tpm_version,"
    " or remove the image's property."
)


def require_tpm_flavors(api: Any) -> None:
    """`api`: the class nova.compute.api.API. For a guest on a volume, `image` is that volume's image metadata."""
    original = api._checks_for_create_and_rebuild

    @wraps(original)
    def check(self: Any, context: Any, image_id: Any, image: Any, flavor: Any, *arguments: Any, **options: Any) -> Any:
        properties: Any = image.get("properties", {}) if image else {}
        if properties.get("hw_tpm_version") and not flavor.extra_specs.get("hw:tpm_version"):
            raise import_module("nova.exception").Forbidden(_REFUSAL)
        return original(self, context, image_id, image, flavor, *arguments, **options)

    api._checks_for_create_and_rebuild = check
