"""`nines usage`: what each project has used, merged from the Prometheus replicas."""
