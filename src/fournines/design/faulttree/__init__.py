"""Fault-tree analysis: exact top-event probability, minimal cut sets, importance measures and downtime simulation.

This package has no knowledge of clouds; `fournines.design.predict` builds the trees. Arrows are imports:

    openpsa -> tree <- graph <- bdd <- cut_sets, importance     exact analysis
    streams <- downtime                                         Monte Carlo simulation
    beta <- coverage                                            failover coverage, estimated from drills
"""
