"""`nines shutdown`, and what `up` and `apply` undo after it."""
