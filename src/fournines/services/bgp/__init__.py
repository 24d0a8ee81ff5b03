"""The anycast VIP: each fit controller announces it to its routers by BGP."""
