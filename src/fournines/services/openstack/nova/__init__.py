"""Nova: the control plane, nova-compute and libvirt."""
