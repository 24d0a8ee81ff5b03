"""`nines update`: Debian's updates on every host, without an outage.

pending.py   what each host lacks
order.py     which hosts go next
run.py       the procedure
host.py      its phases on one host
guard.py     the probes that run meanwhile
"""
