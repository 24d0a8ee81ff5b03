"""Instance HA: evacuates the guests of a failed compute host and restarts crashed ones."""
