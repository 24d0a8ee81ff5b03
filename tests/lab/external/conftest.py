"""A cloud on servers that the tests start. It stays up to the end of the run, so run this folder alone."""

from external_site import external_lab  # noqa: F401 - a fixture that two files share
