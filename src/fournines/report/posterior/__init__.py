"""Bayesian estimates of availability from a campaign's drills.

Drills show whether failovers work, not how often parts fail. Every figure therefore has an interval, and whatever no
drill tested is marked as assumed. A *takeover* is a failover that the prediction charges for. A *world* is one Monte
Carlo draw of all uncertain parameters.

    evidence -> observation -> trial -> classes (coverage), recovery (durations)
    rates file -> event_rates (gamma)         prediction -> design -> model: outage sources and cut sets
    trial, model -> takeovers -> services -> years: P(SLO met), and its sensitivity to each parameter
    trial, model -> cuts                      all of them -> posterior

Pure. Each random stream is seeded by the name of its parameter, so results do not depend on the order of evaluation.
"""
