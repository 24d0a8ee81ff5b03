"""Recovery of operations whose worker died; see docs/interrupted-operations.md."""
