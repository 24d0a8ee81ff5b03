"""A caching HTTP proxy and mirror of Debian's archives: `python package_cache.py ADDRESS PORT FOLDER`.

Test hosts can reach only this machine. Packages are cached permanently. Indexes are cached for one run, so that all
hosts see the same versions.
"""

import os
import shutil
import sys
import tempfile
import threading
import urllib.error
import urllib.request
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote, urlsplit

ARCHIVES = ("deb.debian.org", "security.debian.org")


def serve(address, port, folder):
    packages, indexes = Path(folder, "packages"), Path(folder, "indexes")
    shutil.rmtree(indexes, ignore_errors=True)
    for each in (packages, indexes):
        each.mkdir(parents=True, exist_ok=True)
    downloading = defaultdict(threading.Lock)

    def cached(url):
        file = (packages if url.endswith(".deb") else indexes) / quote(urlsplit(url).path, safe="")
        with downloading[file]:
            if not file.exists():
                with (
                    urllib.request.urlopen(url, timeout=120) as response,
                    tempfile.NamedTemporaryFile(dir=indexes, delete=False) as part,
                ):
                    shutil.copyfileobj(response, part)
                    if response.length:
                        raise OSError(f"{response.length} bytes are missing")
                os.rename(part.name, file)
        return file

    class Proxy(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def do_GET(self):
            url = f"http://{ARCHIVES[0]}{self.path}" if self.path.startswith("/") else self.path
            if urlsplit(url).netloc not in ARCHIVES:
                return self.send_error(403, "not a Debian archive")
            try:
                file = cached(url)
            except urllib.error.HTTPError as error:
                return self.send_error(error.code)
            except OSError as error:
                return self.send_error(502, str(error))
            self.send_response(200)
            self.send_header("Content-Length", str(file.stat().st_size))
            self.end_headers()
            with open(file, "rb") as content:
                self.connection.sendfile(content)
            return None

        def log_request(self, code="-", size="-"):
            """Log only errors."""

    ThreadingHTTPServer((address, port), Proxy).serve_forever()


if __name__ == "__main__":
    serve(sys.argv[1], int(sys.argv[2]), sys.argv[3])
