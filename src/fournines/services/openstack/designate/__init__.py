"""Designate: DNS zones for projects, and records for floating IPs."""
