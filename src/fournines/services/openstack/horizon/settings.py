"""Horizon's Django settings."""

from __future__ import annotations

from collections.abc import Mapping
from pprint import pformat

from fournines.model.cloud import Cloud, Host
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack.common import database, scratch
from fournines.services.openstack.common.oslo import MEMCACHED
from fournines.services.openstack.horizon import plugins
from fournines.services.openstack.horizon.uploads import public_names
from fournines.services.openstack.neutron import backend
from fournines.services.openstack.oidc.options import PROTOCOL, providers
from fournines.services.tls import REGIONS_FILE, authority_file
from fournines.state import Vault

TEMPLATES = "/etc/horizon/templates"
"""Templates that override Horizon's."""

_ADDITIONS = f"""
MIDDLEWARE = (*MIDDLEWARE, "openstack_dashboard.local.horizon_login.default_domain")
HORIZON_CONFIG["customization_module"] = "openstack_dashboard.local.horizon_overrides"
TEMPLATES[0]["DIRS"].insert(0, "{TEMPLATES}")
"""

_MIGRATION_SETTINGS = """
import sys

# No query timeouts: migrating a large table may take long.
if "migrate" in sys.argv:
    DATABASES["default"] = {**DATABASES["default"], "OPTIONS": {}}
"""

_RULES = {"SSH": 22, "DNS": 53, "HTTP": 80, "HTTPS": 443, "SMTP": 25, "MySQL": 3306, "RDP": 3389}
"""Ports that the security group form offers by name."""

_IMAGE_FORMATS = {
    "aki": "AKI - Amazon Kernel Image",
    "ami": "AMI - Amazon Machine Image",
    "ari": "ARI - Amazon Ramdisk Image",
    "iso": "ISO - Optical Disk Image",
    "qcow2": "QCOW2 - QEMU Emulator",
    "raw": "Raw",
    "vdi": "VDI - Virtual Disk Image",
    "vhd": "VHD - Virtual Hard Disk",
    "vhdx": "VHDX - Large Virtual Hard Disk",
    "vmdk": "VMDK - Virtual Machine Disk",
}
"""Horizon's list without Docker, OVA and PLOOP, which KVM cannot boot."""


def snippet(cloud: Cloud, host: Host, vault: Vault, session_seconds: int) -> str:
    """The file for `local_settings.d`. Horizon executes it among its own settings, so it can extend them."""
    assigned = settings_module(_settings(cloud, host, vault, session_seconds))
    policies = "".join(f"{name}.update({files!r})\n" for name, files in plugins.policy_files(cloud).items() if files)
    return assigned + _ADDITIONS + policies + _MIGRATION_SETTINGS


def settings_module(settings: Mapping[str, object]) -> str:
    """A Python module that assigns each setting. Values are strings, numbers, and containers of them."""
    return "".join(f"{name} = {pformat(value, width=110, sort_dicts=False)}\n" for name, value in settings.items())


def _settings(cloud: Cloud, host: Host, vault: Vault, session_seconds: int) -> Mapping[str, object]:
    keystone, timers = cloud.url("keystone"), cloud.timers
    read = int(timers.database_read)
    return {
        "SECRET_KEY": vault.password("horizon secret key"),
        # The host's address and name are for health checks. HAProxy's send no Host header, so uWSGI uses the host name.
        "ALLOWED_HOSTS": [*cloud.vip_names, host.management, host.name, *public_names(cloud)],
        "WEBROOT": "/",
        "SECURE_PROXY_SSL_HEADER": ("HTTP_X_FORWARDED_PROTO", "https"),
        "SESSION_COOKIE_SECURE": True,
        "CSRF_COOKIE_SECURE": True,
        "FILE_UPLOAD_TEMP_DIR": scratch.UPLOADS.folder,
        # That folder appears when Horizon first starts, and manage.py runs earlier.
        "SILENCED_SYSTEM_CHECKS": ["files.E001"],
        "SESSION_ENGINE": "django.contrib.sessions.backends.db",
        "SESSION_TIMEOUT": session_seconds,
        "DATABASES": {
            "default": {
                "ENGINE": "django.db.backends.mysql",
                "NAME": "horizon",
                **dict(zip(("USER", "PASSWORD"), database.login(vault, "horizon"), strict=True)),
                **database.django_server(cloud),
                # One connection per request, so that none outlives a failover of the writer.
                "CONN_MAX_AGE": 0,
                "OPTIONS": {
                    "connect_timeout": int(timers.database_connect),
                    "read_timeout": read,
                    "write_timeout": read,
                    **database.django_options(cloud),
                },
            }
        },
        "CACHES": {
            "default": {
                "BACKEND": "django.core.cache.backends.memcached.PyMemcacheCache",
                "LOCATION": MEMCACHED,
                # Without memcached Horizon is slower, but works.
                "OPTIONS": {"ignore_exc": True, "connect_timeout": 1, "timeout": 1},
            }
        },
        "OPENSTACK_KEYSTONE_URL": keystone,
        "OPENSTACK_ENDPOINT_TYPE": "internalURL",
        "OPENSTACK_SSL_CACERT": REGIONS_FILE if cloud.regions else authority_file(cloud),
        "AVAILABLE_REGIONS": [(keystone, cloud.region)],
        "DEFAULT_SERVICE_REGIONS": {"*": cloud.region},
        "TIME_ZONE": "UTC",
        **_features(cloud),
        **_single_sign_on(cloud),
        "SECURITY_GROUP_RULES": {
            **{
                f"all_{protocol}": {
                    "name": f"All {protocol.upper()}",
                    "ip_protocol": protocol,
                    "from_port": low,
                    "to_port": high,
                }
                for protocol, low, high in (("tcp", "1", "65535"), ("udp", "1", "65535"), ("icmp", "-1", "-1"))
            },
            **{
                name.lower(): {"name": name, "ip_protocol": "tcp", "from_port": str(port), "to_port": str(port)}
                for name, port in _RULES.items()
            },
        },
        "LOGGING": {
            "version": 1,
            "disable_existing_loggers": False,
            "formatters": {"plain": {"format": "%(levelname)s %(name)s %(message)s"}},
            "handlers": {"console": {"class": "logging.StreamHandler", "formatter": "plain"}},
            "root": {"handlers": ["console"], "level": "INFO"},
        },
    }


def _single_sign_on(cloud: Cloud) -> Mapping[str, object]:
    if not (declared := providers(cloud)):
        return {}
    choices = [(f"oidc-{name}", each.label or name) for name, each in declared.items()]
    return {
        "WEBSSO_ENABLED": True,
        "WEBSSO_CHOICES": [("credentials", "Keystone Credentials"), *choices],
        "WEBSSO_IDP_MAPPING": {f"oidc-{name}": (name, PROTOCOL) for name in declared},
        "WEBSSO_KEYSTONE_URL": cloud.public_url("keystone"),
        # Otherwise Horizon takes the Referer of the browser for Keystone's URL.
        "WEBSSO_USE_HTTP_REFERER": False,
    }


def _features(cloud: Cloud) -> Mapping[str, object]:
    """What the dashboard offers. The panels for QoS, trunks and port forwarding follow Neutron's extensions."""
    tunnels = backend.encapsulation(cloud).network_type
    return {
        "OPENSTACK_KEYSTONE_MULTIDOMAIN_SUPPORT": True,
        "OPENSTACK_KEYSTONE_MFA_TOTP_ENABLED": True,
        "AUTHENTICATION_PLUGINS": [
            f"openstack_auth.plugin.{name}.{name.title()}Plugin" for name in ("totp", "password", "token")
        ],
        "OPENSTACK_CINDER_FEATURES": {"enable_backup": ceph.used(cloud)},
        "OPENSTACK_NEUTRON_NETWORK": {
            "enable_router": backend.counterpart(cloud, "neutron-l3") in cloud.services,
            "enable_ha_router": not backend.uses_ovn(cloud),
            "supported_provider_types": ["flat", "vlan", tunnels] if cloud.physical_networks else [tunnels],
            "physical_networks": list(cloud.physical_networks),
            # No SR-IOV, and no bare metal.
            "supported_vnic_types": ["normal"],
        },
        "CONSOLE_TYPE": "VNC",
        "OPENSTACK_IMAGE_BACKEND": {"image_formats": list(_IMAGE_FORMATS.items())},
        # The browser sends an image to Glance's public URL, which needs `uploads.glance_cors`.
        "HORIZON_IMAGES_UPLOAD_MODE": "direct",
        # Stacks use Keystone trusts, so the form need not ask for the user's password.
        "OPENSTACK_HEAT_STACK": {"enable_user_pass": False},
        "FOURNINES_HIDDEN_PLUGINS": plugins.hidden(cloud),
    }
