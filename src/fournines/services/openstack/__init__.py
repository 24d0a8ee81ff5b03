"""The OpenStack services."""
