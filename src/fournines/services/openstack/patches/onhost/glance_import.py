"""Makes Glance 30's import method glance-direct safe to offer, on several controllers.

- The method takes its data from the request's `uri` if there is one, also from a `file:` on the controller.
- Glance forwards an import or a deletion to the controller that staged the data. It does so with keystoneauth, but
  catches the errors of requests. So any failure is a 500, and no image staged on a dead controller can be deleted.
- If a controller's own URL changes, it forwards requests for its staged images to itself, without end.
- When staging is full, Glance answers and closes the connection. A client that is still sending sees only a TLS error.
- The method web-download, if an operator enables it, fetches from the cloud's own networks.
- Nothing records where an import runs, so recovery could not tell a slow one from a lost one.
"""

import os
from importlib import import_module
from typing import Any
from urllib.parse import urlsplit

from fournines.services.openstack.common.onhost.outbound_guard import guarded
from fournines.services.openstack.common.onhost.work_markers import WORK, mark

DOWNLOADS = "/etc/glance/fournines-downloads.json"
_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
_CONNECT_S = 5


def patch_imports() -> None:
    images: Any = import_module("glance.api.v2.images")
    _refuse_uri(images.RequestDeserializer, images.webob.exc.HTTPBadRequest)
    _forward_with_requests(images.glance_context, images.requests)
    images.ImagesController.is_proxyable = _is_staged_elsewhere
    uploads: Any = import_module("glance.api.v2.image_data")
    _read_refused_data(uploads.ImageDataController, images.webob.exc.HTTPRequestEntityTooLarge)
    _mark_tasks(import_module("glance.domain").Task)
    downloads: Any = import_module("glance.common.scripts.utils")
    downloads.get_image_data_iter = guarded(downloads.get_image_data_iter, DOWNLOADS)


def _refuse_uri(deserializer: Any, bad_request: Any) -> None:
    original = deserializer._validate_import_body

    def validate(self: Any, body: Any) -> None:
        original(self, body)
        if body["method"].get("uri") and body["method"]["name"] != "web-download":
            raise bad_request(explanation="Only the import method web-download takes a 'uri'.")

    deserializer._validate_import_body = validate


def _forward_with_requests(context: Any, requests: Any) -> None:
    class Client:
        def __init__(self, caller: Any) -> None:
            self.headers = {"X-Auth-Token": caller.auth_token}

        def post(self, url: str, json: object, timeout: float, method: str = "POST") -> Any:
            options = {"headers": self.headers, "verify": _BUNDLE, "allow_redirects": False}
            with requests.Session() as session:
                session.trust_env = False
                return session.request(method, url, json=json, timeout=(_CONNECT_S, timeout), **options)

        def delete(self, url: str, json: object, timeout: float) -> Any:
            return self.post(url, json, timeout, "DELETE")

    context.get_ksa_client = Client


def _is_staged_elsewhere(controller: Any, image: Any) -> bool:
    own: str = controller.self_url
    staged: str = image.extra_properties.get("os_glance_stage_host", own)
    return urlsplit(staged).hostname != urlsplit(own).hostname


def _read_refused_data(controller: Any, too_large: Any) -> None:
    original = controller.stage

    def stage(self: Any, req: Any, image_id: str, data: Any, size: "int | None") -> None:
        try:
            original(self, req, image_id, data, size)
        except too_large:
            while data.read(1 << 16):
                pass
            raise

    controller.stage = stage


def _mark_tasks(task: Any) -> None:
    original = task.run

    def run(self: Any, executor: Any) -> None:
        marker = mark(WORK, self.image_id)
        try:
            original(self, executor)
        finally:
            os.close(marker)

    task.run = run
