"""The sections of the document. Each function turns a `Subject` into blocks."""
