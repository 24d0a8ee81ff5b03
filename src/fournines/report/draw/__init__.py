"""Inline SVG charts without scripts, fonts or external resources. Colours come from classes in the page's style sheet.

svg        builds escaped elements
lanes      a drill's timeline, one lane for each probe
strips     strip plots of outages against budget and timer bound
scatter    predicted against measured outages
keys       legend symbols
"""
