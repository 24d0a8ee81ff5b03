"""Off-site backups of customers' data."""
