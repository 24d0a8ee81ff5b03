"""The probes' availability over time, stored across restarts.

recorder.py   samples -> spans of uptime and downtime
timeline.py   the spans of one probe on one day
files.py      the file format
store.py      all timelines, and the thread that saves them
budget.py     the error budget of a calendar month or year
"""
