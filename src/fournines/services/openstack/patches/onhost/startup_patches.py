"""All start-up patches, for profiles with `resource_patches`. Importing a patch installs it."""

from fournines.services.openstack.patches.onhost import keep_queues, lazy_imports, plugins, skip_gc_at_exit

PATCHES = (keep_queues, lazy_imports, plugins, skip_gc_at_exit)
