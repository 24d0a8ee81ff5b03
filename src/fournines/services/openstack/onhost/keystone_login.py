"""Fails unless the admin user can log in.

keystone_login.py < {keystone, password}
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

call_api("GET", f"{request['keystone']}/auth/projects")
