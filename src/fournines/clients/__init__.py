"""The cloud as its clients see it: probes, the prober, API round trips and the demo guest."""
