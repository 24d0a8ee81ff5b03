"""Metering: Ceilometer polls, Prometheus stores, and Aodh raises alarms. See docs/serve/metering.md."""
