"""Horizon: the login page, and its style sheets, which the same daemons serve."""

from __future__ import annotations

import re
from urllib.parse import urljoin

from fournines.clients.verify import Client, Trip
from fournines.clients.verify.client import want


class Horizon(Trip):
    name = "horizon"

    def clean(self, at: Client) -> None:
        """This round trip creates nothing."""

    def go(self, at: Client) -> str:
        page = at.http.get(urljoin(at.cloud.url(self.name).rstrip("/") + "/", "auth/login/"))
        want(page.status_code == 200, f"status {page.status_code} to GET {page.url}")
        want('name="password"' in page.text, "the login page has no password field")
        sheets = re.findall(r'href="([^"]+\.css)"', page.text)
        want(sheets, "the login page has no style sheet")
        for sheet in sheets:
            answer = at.http.get(urljoin(page.url, sheet))
            want(answer.status_code == 200 and answer.content, f"status {answer.status_code} to GET {sheet}")
        return f"the login page, {len(sheets)} style sheets"
