"""Deletes the S3 keys that earlier releases gave the administrator, then does as `keystone_user.py`."""

import json
import re

from fournines.services.openstack.common.onhost.openstack_api import call_api, request
from fournines.services.openstack.onhost.keystone_objects import find
from fournines.services.openstack.onhost.keystone_user import set_up_user

_OURS = re.compile(r"fournines-probe(-.+)?|(region-.+-)?(fournines-verify|nines-demo)-[0-9a-f]{16}")

if __name__ == "__main__":
    for admin in find("user", name="admin", domain_id="default"):
        for key in find("credential", type="ec2", user_id=admin["id"]):
            if _OURS.fullmatch(json.loads(key["blob"])["access"]):
                call_api("DELETE", f"{request['keystone']}/credentials/{key['id']}")
    set_up_user()
