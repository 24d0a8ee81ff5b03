"""Programs that run on the controllers."""
