"""Self-healing for failures that systemd cannot see: hung daemons, stale heartbeats and gray failures."""
