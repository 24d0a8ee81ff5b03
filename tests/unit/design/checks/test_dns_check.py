from __future__ import annotations

import pytest


@pytest.mark.parametrize(
    ("names", "codes"), [("", ["DNS-NS-DEFAULT"]), ("a.test", ["DNS-NS-SINGLE"]), ("a.test, b.test", [])]
)
def test_zones_need_two_public_name_servers(good, findings, names, codes):
    found = findings(good.replace("\nservices:\n", f"\nservices:\n  designate: {{name_servers: [{names}]}}\n"))
    assert [each.code for each in found if each.code.startswith("DNS-")] == codes
