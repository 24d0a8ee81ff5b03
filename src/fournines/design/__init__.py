"""Design review without touching a host: checks, availability prediction and fault trees."""
