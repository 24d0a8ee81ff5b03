"""Programs that run on the hosts."""
