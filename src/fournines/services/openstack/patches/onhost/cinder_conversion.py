"""Tells a customer that a volume failed because its image does not fit into the conversion area.

Cinder does so if the download does not fit. If the converted image does not, it reports an unknown error.
"""

from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import


def report_full_area(module: Any) -> None:
    original = module._convert_image

    def convert(prefix: object, source: str, dest: str, *arguments: Any, **keywords: Any) -> None:
        try:
            original(prefix, source, dest, *arguments, **keywords)
        except module.processutils.ProcessExecutionError as error:
            if "No space left" not in (error.stderr or "") or not dest.startswith(module.CONF.image_conversion_dir):
                raise
            reason = "an operator can raise services.cinder.conversion_gigabytes"
            raise module.exception.ImageTooBig(image_id=source, reason=reason) from error

    module._convert_image = convert


after_import("cinder.image.image_utils", report_full_area)
