"""Attempts a write on this etcd member and prints the result; see `fournines.services.SplitBrainCheck`.

    etcd_trial.py URL AUTHORITY CERTIFICATE

The write deletes a key that does not exist. That needs consensus like any other write, and leaves no data.
"""

import base64
import json
import ssl
import sys
import urllib.error
import urllib.request

LIMIT_S = 4
KEY = b"/fournines/trial"


def main() -> int:
    url, authority, certificate = sys.argv[1:]
    context = ssl.create_default_context(cafile=authority)
    context.load_cert_chain(certificate)
    client = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    body = json.dumps({"key": base64.b64encode(KEY).decode()}).encode()
    accepted: bool | None = False
    try:
        with client.open(f"{url}/v3/kv/deleterange", body, timeout=LIMIT_S) as response:
            accepted, seen = True, f"revision {json.load(response)['header']['revision']}"
    except urllib.error.HTTPError as error:
        # 5xx: no leader, or consensus timed out. Any other status means a bad request, which is inconclusive.
        accepted, seen = (False if error.code >= 500 else None), f"{error.code} {error.read()[:150]!r}"
    except OSError as error:
        # The write was never sent: the member's certificate failed verification.
        if isinstance(getattr(error, "reason", error), ssl.SSLCertVerificationError):
            accepted = None
        seen = str(error) or type(error).__name__
    print(json.dumps({"accepted": accepted, "seen": seen[:200]}))
    return 0


if __name__ == "__main__":
    sys.exit(main())
