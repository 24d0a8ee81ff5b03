"""BIND: the authoritative name servers of Designate."""
