"""HAProxy: the load balancer on the VIP, and the local proxy of each controller."""
