"""Operating a running cloud: status, maintenance, certificates and monitoring."""
