"""The status page of `nines watch`.

topology.py     the states of hosts and services
formatting.py   durations and percentages
render.py       collects the figures and fills page.html
"""
