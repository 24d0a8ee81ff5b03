"""The diagrams: SVG for HTML, and text or Mermaid for Markdown."""
