"""Turns the problems of `nines status` into alerts, and reads them back; see `services/monitoring/`."""
