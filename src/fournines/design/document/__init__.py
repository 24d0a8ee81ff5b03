"""A cloud's high-availability design document. Pure: the same input gives the same bytes.

    Subject -> sections/ -> Document -> HTML or Markdown

subject    the input: the cloud, its findings, and the drill results that the caller has read
impact     the effect of losing each host, rack, feed, switch and disk
sections/  one module for each section; `compose` orders them
draw/      the diagrams, as SVG and as text
blocks     the format-neutral content, which `to_html` and `to_markdown` escape and render
"""
