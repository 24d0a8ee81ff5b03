"""`nines logs` across hosts."""
