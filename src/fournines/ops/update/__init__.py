"""`nines update`: Debian's updates on every host, without an outage.

pending.py   what each host lacks
order.py     which hosts go next
rooms.py     the capacity of compute hosts
run.py       the phase for the rolling runner
host.py      its steps on one host
"""
