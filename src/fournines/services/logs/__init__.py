"""Central logs and the audit trail. rsyslog copies each host's journal to the collectors, and to the site's syslog."""

NAME = "logs"
FOLDER = "/var/log/fournines"
"""On a collector: `journal/` and `audit/`, each with files ADDRESS.log and ADDRESS_TIME.log of JSON lines."""
