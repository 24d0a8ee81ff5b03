"""memcached: the token and identity cache."""
