"""Continuous monitoring: runs the drills' probes against a production cloud and exports the results to Prometheus.

    probers (fournines.clients.prober.run) -> pipe -> Metrics -> /metrics      `nines watch`
                                                  -> History -> the page
    Cloud.sla -> recording and alerting rules                                  `nines watch --rules`

probers.py        the prober processes and the pipe that carries their samples
outcome.py        classifies one sample
probe_state.py    tracks the outages of one probe
metrics.py        the Prometheus metrics
certificates.py   certificate expiry metrics
backups.py        the backup metric
history/          uptime and downtime across restarts; error budgets
inspector.py      the hosts' health checks
page/             the status page
serve.py          /metrics and the page over HTTP
rules.py          SLO burn-rate alerts
run.py            the main loop
"""
