"""Horizon: its service, its settings and its plugins."""

from fournines.services.openstack.horizon.service import PORT, Horizon, HorizonOptions
from fournines.services.openstack.horizon.settings import settings_module
from fournines.services.openstack.horizon.uploads import glance_cors

__all__ = ["PORT", "Horizon", "HorizonOptions", "glance_cors", "settings_module"]
