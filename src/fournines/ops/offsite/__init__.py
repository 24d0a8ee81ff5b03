"""Off-site backups, and restores from them. The hosts do the copying: see `services/offsite/`."""
