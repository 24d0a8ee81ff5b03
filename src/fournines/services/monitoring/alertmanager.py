"""Alertmanager's configuration. Its members gossip, so that each notification is sent once."""

from __future__ import annotations

from typing import Any

from fournines.services.external import read_password
from fournines.services.monitoring.options import Mail, MonitoringOptions, Webhook

PORT, GOSSIP_PORT = 9093, 9094
UNIT = "fournines-alertmanager.service"
RECEIVER_CA = "/etc/prometheus/fournines-receivers.crt"
HEARTBEAT = "_heartbeat"
"""The operator's receivers cannot have such a name."""
_SUBJECT = "[{{ .Status | toUpper }}] {{ .GroupLabels.cloud }}: {{ .GroupLabels.code }} {{ .CommonLabels.host }}"
_BODY = "{{ range .Alerts }}{{ .Status }}: {{ .Annotations.summary }}\nTo do: {{ .Annotations.remedy }}\n\n{{ end }}"


def config(options: MonitoringOptions) -> dict[str, Any]:
    """Has secrets. Raises NinesError for an unreadable file."""
    tls = {"tls_config": {"ca_file": RECEIVER_CA}} if options.ca_file else {}

    def webhook(hook: Webhook, key: str, *, resolved: bool = True) -> dict[str, Any]:
        url = hook.resolved(f"services.monitoring.{key}.file")
        return {"webhook_configs": [{"url": url, "send_resolved": resolved, "http_config": tls}]}

    receivers: list[dict[str, Any]] = [{"name": "_nobody"}]
    routes: list[dict[str, Any]] = []
    for name, each in options.receivers.items():
        mail = {"email_configs": [_mail(each.mail, name) | tls]} if each.mail else {}
        hook = webhook(each.webhook, f"receivers.{name}.webhook") if each.webhook else {}
        receivers.append({"name": name, **mail, **hook})
        routes += [_route(name, level, "4h" if level == "page" else "24h") for level in dict.fromkeys(each.severity)]
    if switch := options.dead_mans_switch:
        receivers.append({"name": HEARTBEAT, **webhook(switch, "dead_mans_switch", resolved=False)})
        routes.append(_route(HEARTBEAT, "heartbeat", "50s"))
    # By code, so that a dead rack is one notification.
    grouping = {"group_by": ["cloud", "code", "severity"], "group_wait": "5s", "group_interval": "30s"}
    return {"route": {"receiver": "_nobody", **grouping, "routes": routes}, "receivers": receivers}


def _route(receiver: str, severity: str, repeat: str) -> dict[str, Any]:
    return {"receiver": receiver, "matchers": [f'severity="{severity}"'], "repeat_interval": repeat, "continue": True}


def _mail(mail: Mail, name: str) -> dict[str, Any]:
    key = f"services.monitoring.receivers.{name}.mail.password_file"
    return {
        "to": ", ".join(mail.to),
        "from": mail.sender,
        "smarthost": f"{mail.server}:{mail.port}",
        "require_tls": mail.starttls and mail.port != 465,
        "auth_username": mail.user or "",
        "auth_password": read_password(mail.password_file, key) if mail.password_file else "",
        "send_resolved": True,
        "headers": {"Subject": _SUBJECT},
        "html": "",
        "text": _BODY,
    }
