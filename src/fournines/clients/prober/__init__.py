"""The open-loop prober: processes that run probes at fixed times and write one sample for each request."""
