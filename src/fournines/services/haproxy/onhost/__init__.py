"""Programs that run on the load balancers."""
