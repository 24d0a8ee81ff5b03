"""Holds the cloud's second lock on this host, like `stored_state.py lock HOLDER`; see `deploy/lock.py`."""

import sys

from fournines.deploy.onhost import stored_state

if __name__ == "__main__":
    stored_state.LOCK = stored_state.LOCK.with_name("fournines-power.lock")
    stored_state.lock(sys.argv[2])
