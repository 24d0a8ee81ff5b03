"""A toy API service in one folder."""
