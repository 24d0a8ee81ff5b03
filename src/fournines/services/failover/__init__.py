"""A daemon that fails over with its disk and its address: the strategy active-backup of the database and the broker."""
