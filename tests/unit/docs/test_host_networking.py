"""The manual shows the network configuration that the suite `kernel` boots."""

from pathlib import Path

ROOT = Path(__file__).parents[3]


def test_the_page_has_each_file_of_the_suite():
    page, files = (ROOT / "docs/deploy/host-networking.md").read_text(), [*ROOT.glob("tests/lab/vm/network/*/*")]
    assert files
    assert [each.name for each in files if each.read_text() not in page] == []
