"""All start-up patches, for profiles with `resource_patches`. Importing a patch installs it."""

from fournines.services.openstack.patches.onhost import lazy_imports, messaging_patches, plugins, skip_gc_at_exit

PATCHES = (lazy_imports, messaging_patches, plugins, skip_gc_at_exit)
