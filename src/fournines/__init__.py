"""fournines: declare, check, build, break and measure a highly available OpenStack private cloud."""

from fournines import _compat

__version__ = "0.1.0"

_compat.install()
