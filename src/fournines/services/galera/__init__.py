"""MariaDB with Galera, and the member agent that bootstraps and recovers the cluster."""
