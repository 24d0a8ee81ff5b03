"""The start-up patches that correctness requires. Importing a patch installs it."""

from fournines.services.openstack.patches.onhost import (
    broker_failover,
    cinder_backup_hosts,
    cinder_conversion,
    etcd_locks,
    in_flight,
    keep_queues,
    login_retries,
    plugins,
    tls_errors,
)

CORRECTNESS_PATCHES = (
    broker_failover,
    cinder_backup_hosts,
    cinder_conversion,
    etcd_locks,
    in_flight,
    keep_queues,
    login_retries,
    plugins,
    tls_errors,
)
