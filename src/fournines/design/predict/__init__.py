"""Availability prediction: fault trees from the dependency graph, failure rates, and downtime for each service."""
