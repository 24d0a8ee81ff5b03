"""Every run-time patch of upstream code. docs/internals/upstream-patches.md gives the reasons."""
