"""Limits Cinder's list of user messages to the caller's project (OSSA-2026-045). Cinder 26 lists every project's."""

from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import


def limit_to_project(module: Any) -> None:
    original: Callable[..., object] = module.API.get_all

    def get_all(api: Any, context: Any, filters: Any = None, **options: Any) -> object:
        if not context.is_admin:
            own: dict[str, Any] = dict(filters or {})
            # A token without a project must not match the messages that have none.
            own["project_id"] = context.project_id or ""
            filters = own
        return original(api, context, filters, **options)

    module.API.get_all = get_all


after_import("cinder.message.api", limit_to_project)
