"""etcd: the store for distributed locks and leases."""
