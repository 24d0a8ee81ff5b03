# Default failure and repair rates. `nines predict` is only as good as these figures: override them with your own under
# `rates:` in the cloud file. Each entry has a source, the source's date, and uncertainty ranges.
#
#   mttf_hours       mean time to failure (or per_year: failures per year)
#   repair_hours     mean time to repair, for failures that need an operator
#   restart_seconds  mean time to recover, for the fraction `coverage` of failures that recover automatically
#   beta             common-cause fraction: failures that hit a whole group at once (hardware: all hosts; system: the
#                    hosts of a role; the members of a service; the feeds; the switches), such as a shared software bug
#   counted          whether predictions include it: all do by default
#   range            [low, high] failures per year, for the sensitivity analysis and the report's Monte Carlo draws
#   repair_range     [low, high] of repair_hours, for the sensitivity analysis
#   beta_range       [low, high] of beta, likewise. Both are assumed, except for the three-day repair and the common
#                    causes that a source reports. IEC 61508-6 (annex D) gives 1 to 10 % for sensors and actuators
#   basis            published, or assumed where we know of no published figure

hardware:
  what: host hardware
  mttf_hours: 8760
  repair_hours: 1.667  # 100 minutes, with spare parts at hand; three days without
  beta: 0.05
  range: [0.2, 3]
  repair_range: [0.5, 72]
  beta_range: [0.01, 0.1]
  basis: published
  source: Dantas et al., hierarchical availability model of a Eucalyptus cloud (MTTF 8760 h, MTTR 100 min); repair up to 3 days in Nguyen et al. 2014
  date: 2012-10

system:
  what: host operating system
  mttf_hours: 2893
  repair_hours: 0.25
  beta: 0.05
  range: [0.5, 6]
  repair_range: [0.1, 2]
  beta_range: [0.01, 0.1]
  basis: published
  source: Dantas et al. 2012 (MTTF 2893 h, MTTR 15 min)
  date: 2012-10

daemon:
  what: one service's daemons on one host
  mttf_hours: 788.4
  restart_seconds: 10
  repair_hours: 1
  coverage: 0.99
  beta: 0.01
  range: [2, 24]
  repair_range: [0.25, 4]
  beta_range: [0.002, 0.05]
  basis: published
  source: Dantas et al. 2012 (MTTF 788.4 h, MTTR 1 h); assumes that systemd recovers 99 % of failures in 10 s
  date: 2012-10

disk:
  what: a disk
  per_year: 0.0157
  repair_hours: 6  # until Ceph has recovered its replicas, not until the disk is replaced
  beta: 0.01
  range: [0.005, 0.05]
  repair_range: [2, 24]
  beta_range: [0.001, 0.05]
  basis: published
  source: Backblaze drive stats, annualised failure rate of 2024 (1.31 % over the lifetime); the recovery time is assumed
  date: 2025-02

rack:
  what: a whole rack (PDU, breaker, cabling)
  per_year: 0.02
  repair_hours: 4
  beta: 0
  range: [0.005, 0.1]
  repair_range: [1, 24]
  basis: assumed
  source: one power distribution unit, breaker or cabling fault of a whole rack in fifty years
  date: 2026-11

feed:
  what: a power feed, behind its UPS and generator
  per_year: 0.1
  repair_hours: 2
  beta: 0.1
  range: [0.02, 0.5]
  repair_range: [0.5, 8]
  beta_range: [0.02, 0.3]
  basis: assumed
  source: one outage of a protected feed in ten years; two feeds share utility, generator and maintenance
  date: 2026-11

switch:
  what: a top-of-rack switch
  per_year: 0.05
  repair_hours: 1
  beta: 0.1
  range: [0.02, 0.2]
  repair_range: [0.25, 24]
  beta_range: [0.02, 0.4]
  basis: published
  source: Gill et al., SIGCOMM 2011 (ToR 5 % a year, aggregation 10 %); redundancy masked 40 % of the impact there, so the share of common failures may be far higher
  date: 2011-08

failover:
  what: the success rate of failovers, and an operator's response time
  coverage: 0.99
  repair_hours: 0.5  # an operator is paged, finds the cause, and repairs it or runs `nines lost` or `nines promote`
  range: [0.9, 0.999]
  repair_range: [0.1, 2]
  basis: assumed
  source: no failure in 50 drills gives a mean of 0.99 (Jeffreys prior); run `nines drill` to justify more
  date: 2026-11

bmc:
  what: hardware failures that take the host's BMC too
  repair_hours: 0  # the host's own repair applies
  beta: 0.1
  beta_range: [0.02, 0.3]
  basis: assumed
  source: a BMC sits on its host's mainboard and draws on its power supplies; one hardware failure in ten is taken to be theirs
  date: 2027-01

site:
  what: the whole site
  per_year: 0.25
  repair_hours: 2
  range: [0.1, 0.5]
  repair_range: [1, 24]
  basis: published
  source: Uptime Institute, annual outage analysis 2025 (53 % of operators had an outage in three years); the duration is assumed
  date: 2025-05

operator:
  what: a major human error that stops the cloud
  per_year: 0.17
  repair_hours: 2
  range: [0.05, 0.5]
  repair_range: [0.5, 8]
  basis: published
  source: Uptime Institute 2025 (40 % of organisations in three years); the duration is assumed
  date: 2025-05
