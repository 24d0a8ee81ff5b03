"""Programs that run on hosts; see `fournines.programs`."""
