"""The WSGI script of Heat's API, with `heat_urls.py`."""

from importlib import import_module

from fournines.services.openstack.patches.onhost.heat_urls import guard_templates

application = import_module("heat.api.openstack.wsgi").init_application()
guard_templates()
