"""The WSGI script of Nova's API, with the patches of `nova_orders.py`, `nova_tpm.py` and `nova_lists.py`."""

from importlib import import_module

from fournines.services.openstack.patches.onhost.nova_lists import ignore_unrelated_cells
from fournines.services.openstack.patches.onhost.nova_orders import sign_migrations
from fournines.services.openstack.patches.onhost.nova_tpm import require_tpm_flavors

application = import_module("nova.wsgi.osapi_compute").application
_api = import_module("nova.compute.api").API
sign_migrations(_api)
require_tpm_flavors(_api)
ignore_unrelated_cells(import_module("nova.compute.multi_cell_list").CrossCellLister)
