"""Members of a project who run whole life cycles during a drill, and the history of their operations."""
