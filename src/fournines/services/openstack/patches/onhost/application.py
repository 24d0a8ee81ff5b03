"""Loads an API with garbage collection off, and exempts what was loaded from later collections.

Python would otherwise scan the loaded objects up to 250 times while the API starts.
"""

import gc

from fournines.services.openstack.common.onhost.warm_up import load

gc.disable()
application = load()
gc.freeze()
gc.enable()
