"""All start-up patches, for profiles with `resource_patches`. Importing a patch installs it."""

from fournines.services.openstack.patches.onhost import correctness_patches, lazy_imports, skip_gc_at_exit

PATCHES = (correctness_patches, lazy_imports, skip_gc_at_exit)
