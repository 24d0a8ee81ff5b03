"""Inject a fault into a cloud under probe load, and report the impact on clients.

drill        the sequence of one drill; `phases` and `windows` time it
faults/      the faults; `targets` resolves their hosts, `impact` derives what they take down
fleet        starts and stops the probers; `host_probes` and `remote` run those that need a host
outages      samples -> outages (pure)
interruptions  what the samples cannot rule out; `budget_rule` judges that against the budget
focus        the probes' schedules under `--focus`
bounds       the outage that the configured timers allow; `forecast` states it before the fault
audits/      the invariants checked afterwards; `minority` and `standstill` cover the fault itself
leftovers    removes the resources that probes create
report       the result as JSON and `report_text`; `results` is the evidence folder, `logs` adds the journals
neighbours   records CPU contention on the machine that runs a lab
campaign/    many drills in sequence

See docs/prove/drills.md.
"""
