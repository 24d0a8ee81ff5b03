"""Lets only administrators change whose image it is (OSSA-2026-061).

Glance 30 checks this for the JSON patch operation `replace`, but not for `add`. A member could give an image to another
project or to none, and so escape the quota. Both operations also set the internal attribute `image_id`, after which
Glance saves the image's size, checksum and locations over those of another image.
"""

from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import

_IDENTIFYING = ("owner", "image_id")


def guard_owner(module: Any) -> None:
    def guarded(operation: "Callable[..., None]") -> "Callable[..., None]":
        def run(controller: Any, req: Any, image: Any, policy: Any, change: Any) -> None:
            name = change["path"][0]
            if name in _IDENTIFYING and not req.context.is_admin and change["value"] != getattr(image, name):
                raise module.webob.exc.HTTPForbidden(f"Only an administrator can change the attribute '{name}'.")
            operation(controller, req, image, policy, change)

        return run

    module.ImagesController._do_add = guarded(module.ImagesController._do_add)
    module.ImagesController._do_replace = guarded(module.ImagesController._do_replace)


after_import("glance.api.v2.images", guard_owner)
