"""Creates the missing domains without a running API, as `keystone-manage bootstrap` creates the default one.

keystone_domains.py < [NAME]
"""

import json
import sys
import uuid
from importlib import import_module

import_module("keystone.server").configure(config_files=["/etc/keystone/keystone.conf"])
resources = import_module("keystone.server.backends").load_backends()["resource_api"]
for name in json.load(sys.stdin):
    try:
        resources.get_domain_by_name(name)
    except import_module("keystone.exception").DomainNotFound:
        domain = {"id": uuid.uuid4().hex, "name": name, "enabled": True, "description": ""}
        resources.create_domain(domain["id"], domain)
