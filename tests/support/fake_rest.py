"""An in-memory REST cloud behind the interface of a keystoneauth1 Session, for the code that prepares for Tempest."""

from __future__ import annotations

import json as jsonlib
import uuid
from collections import defaultdict
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

import requests

from fournines.model import load
from fournines.services import catalogue

CLOUDS = Path(__file__).parents[2] / "clouds"
PAGE = 2
_KEYS = {"types": "volume_types", "os-aggregates": "aggregates", "os-server-groups": "server_groups"}
_KEYS |= {"os-keypairs": "keypairs", "os-services": "services"}
_FILTERS = ("name", "device_id", "user_id")


def cloud_file(name="lab"):
    return load(CLOUDS / f"{name}.yaml", catalogue())


class FakeRest:
    def __init__(self, cloud):
        self._services = {each.vip_port: name for name, each in cloud.endpoints.items()}
        self.items = defaultdict(list)
        """"service /collection" -> its items."""
        self.objects = {}
        """Swift: (project, container) -> object names."""
        self.calls = []
        self.refuse = lambda method, path: False
        self.items["keystone /roles"] = [{"id": name, "name": name} for name in ("admin", "member", "reader")]
        self.documents = {
            "nova /": {"versions": [{"version": ""}, {"version": "2.100"}]},
            "cinder /": {"versions": [{"version": "3.71"}]},
            "placement /": {"versions": [{"max_version": "1.39"}]},
            "neutron /extensions": {"extensions": [{"alias": "router"}, {"alias": "port-security"}]},
            "cinder /extensions": {"extensions": [{"alias": "backups"}]},
            "cinder /scheduler-stats/get_pools": {
                "pools": [
                    {"capabilities": {"volume_backend_name": "b", "storage_protocol": "ceph", "vendor_name": "V"}}
                ]
            },
            "radosgw /swift/info": {"swift": {}, "bulk_delete": {}, "tempurl": {}},
            "nova /os-quota-class-sets/default": {"quota_class_set": {"id": "default", "cores": 20}},
        }

    def add(self, collection, **fields):
        item = {"id": uuid.uuid4().hex, **fields}
        self.items[collection].append(item)
        return item

    def contents(self):
        return {name: list(items) for name, items in self.items.items() if items}, dict(self.objects)

    def get_token(self):
        return "admin"

    def get_user_id(self):
        return "admin"

    def request(self, url, method, json=None, headers=None, **_):
        parts = urlsplit(url)
        service, path = self._services[parts.port], parts.path
        for root in ("/v2.0/", "/v2.1/", "/v2/", "/v3/", "/v1/"):
            path = "/" + path.removeprefix(root) if path.startswith(root) else path
        self.calls.append((method, f"{service} {path}", json))
        response = requests.Response()
        response.headers["Content-Type"] = "application/json"
        if self.refuse(method, f"{service} {path}"):
            status, body = 409, {"error": "refused"}
        elif path == "/auth/tokens":
            status, body = 201, {}
            response.headers["X-Subject-Token"] = json["auth"]["scope"]["project"]["id"]
        elif path.startswith("/swift/v1/"):
            status, body = self._swift(method, path, headers.get("X-Auth-Token"))
        else:
            status, body = self._rest(method, f"{service} {path}", dict(parse_qsl(parts.query)), json)
        response.status_code, response._content = status, jsonlib.dumps(body).encode()
        return response

    def _swift(self, method, path, token):
        account, container, name = map(unquote, [*path.removeprefix("/swift/v1/AUTH_").split("/", 2), "", ""][:3])
        if account != token:
            return 403, {}
        if method == "GET":
            names = self.objects[account, container] if container else [c for a, c in self.objects if a == account]
            return 200, [{"name": each} for each in names]
        if name:
            self.objects[account, container].remove(name)
        elif self.objects[account, container]:
            return 409, {}
        else:
            del self.objects[account, container]
        return 204, {}

    def _rest(self, method, path, query, body):
        if path in self.documents:
            for key, fields in (body or {}).items():
                self.documents[path][key].update(fields)
            return 200, self.documents[path]
        if method == "GET":
            return 200, self._page(path.removesuffix("/detail"), query)
        if method == "POST" and not path.endswith("/action"):
            if path == "glance /images":
                return 201, self.add(path, **body)
            ((key, fields),) = body.items()
            return 201, {key: self.add(path, **fields)}
        if path.startswith("cinder /groups/") and "delete" in (body or {}):
            method, path = "DELETE", path.removesuffix("/action")
        collection, _, name = path.rpartition("/")
        found = [each for each in self.items[collection] if each["id"] == unquote(name)]
        if method == "DELETE":
            if not found:
                return 404, {}
            self.items[collection].remove(found[0])
        elif method == "PUT" and found:
            found[0].update(body)
        return 200, {}

    def _page(self, path, query):
        name = path.rpartition("/")[2]
        key = _KEYS.get(name, name.replace("-", "_"))
        items = [each for each in self.items[path] if all(each.get(f) == query[f] for f in _FILTERS if f in query)]
        if path.startswith("keystone"):
            return {key: items}
        start = int(query.get("marker", 0))
        following = [{"rel": "next", "href": f"https://public.invalid/x?marker={start + PAGE}"}]
        return {key: items[start : start + PAGE], f"{key}_links": following if items[start + PAGE :] else []}
