"""The start-up patches that correctness requires. Importing a patch installs it."""

from fournines.services.openstack.patches.onhost import (
    access_rules,
    broker_failover,
    cinder_backup_base,
    cinder_backup_hosts,
    cinder_conversion,
    cinder_initiators,
    cinder_messages,
    etcd_locks,
    glance_owner,
    in_flight,
    keep_queues,
    login_retries,
    nova_rebuild,
    plugins,
    tls_errors,
)

CORRECTNESS_PATCHES = (
    access_rules,
    broker_failover,
    cinder_backup_base,
    cinder_backup_hosts,
    cinder_conversion,
    cinder_initiators,
    cinder_messages,
    etcd_locks,
    glance_owner,
    in_flight,
    keep_queues,
    login_retries,
    nova_rebuild,
    plugins,
    tls_errors,
)
