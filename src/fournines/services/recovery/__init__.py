"""Recovery of operations whose worker died; see docs/recover/interrupted-operations.md."""
