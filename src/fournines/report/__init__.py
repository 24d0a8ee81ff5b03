"""Turns evidence (`fournines.drills.evidence`) into an HTML page and JSON. The same evidence gives the same bytes.

verdict     results by user-visible service, and the headline
classes     outage percentiles by fault class, against budget and timer bound
forecast    predicted against measured outages
checks      audit results over all drills
weak        limitations of the evidence
statistics  P(SLO met) from drills and failure rates (`posterior`), and which cut sets were drilled
document    all of the above; defines the `--json` format
formatting  numbers and labels for display
draw/       inline SVG
page        the HTML
"""
