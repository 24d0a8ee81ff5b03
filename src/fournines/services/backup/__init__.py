"""Nightly backups of the databases."""
