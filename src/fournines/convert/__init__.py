"""Converts the configuration of other deployment tools into a cloud file. Reads local files only."""
