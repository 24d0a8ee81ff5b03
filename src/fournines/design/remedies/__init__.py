"""The fewest changes with which a design would meet its SLO, found by predicting the changed designs.

`topology`, `tuning` and `site` propose changes, `search` tries their combinations, and `text` prints the result.
"""
