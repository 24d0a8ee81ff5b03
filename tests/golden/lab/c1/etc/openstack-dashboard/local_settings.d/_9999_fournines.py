SECRET_KEY = 'PASSWORD(horizon secret key)'
ALLOWED_HOSTS = ['10.71.0.10', '10.71.0.11', 'c1']
WEBROOT = '/'
SECURE_PROXY_SSL_HEADER = ('HTTP_X_FORWARDED_PROTO', 'https')
SESSION_COOKIE_SECURE = True
CSRF_COOKIE_SECURE = True
FILE_UPLOAD_TEMP_DIR = '/var/lib/horizon/uploads'
SILENCED_SYSTEM_CHECKS = ['files.E001']
SESSION_ENGINE = 'django.contrib.sessions.backends.db'
SESSION_TIMEOUT = 3600
DATABASES = {'default': {'ENGINE': 'django.db.backends.mysql',
             'NAME': 'horizon',
             'USER': 'horizon',
             'PASSWORD': 'PASSWORD(database horizon)',
             'HOST': '127.0.0.1',
             'PORT': 3306,
             'CONN_MAX_AGE': 0,
             'OPTIONS': {'connect_timeout': 3, 'read_timeout': 10, 'write_timeout': 10}}}
CACHES = {'default': {'BACKEND': 'django.core.cache.backends.memcached.PyMemcacheCache',
             'LOCATION': '127.0.0.1:11211',
             'OPTIONS': {'ignore_exc': True, 'connect_timeout': 1, 'timeout': 1}}}
OPENSTACK_KEYSTONE_URL = 'https://10.71.0.10:5000/v3'
OPENSTACK_ENDPOINT_TYPE = 'internalURL'
OPENSTACK_SSL_CACERT = '/usr/local/share/ca-certificates/fournines-lab.crt'
AVAILABLE_REGIONS = [('https://10.71.0.10:5000/v3', 'RegionOne')]
DEFAULT_SERVICE_REGIONS = {'*': 'RegionOne'}
TIME_ZONE = 'UTC'
OPENSTACK_KEYSTONE_MULTIDOMAIN_SUPPORT = True
OPENSTACK_KEYSTONE_MFA_TOTP_ENABLED = True
AUTHENTICATION_PLUGINS = ['openstack_auth.plugin.totp.TotpPlugin',
 'openstack_auth.plugin.password.PasswordPlugin',
 'openstack_auth.plugin.token.TokenPlugin']
OPENSTACK_CINDER_FEATURES = {'enable_backup': True}
OPENSTACK_NEUTRON_NETWORK = {'enable_router': True,
 'enable_ha_router': True,
 'supported_provider_types': ['flat', 'vlan', 'vxlan'],
 'physical_networks': ['external'],
 'supported_vnic_types': ['normal']}
CONSOLE_TYPE = 'VNC'
OPENSTACK_IMAGE_BACKEND = {'image_formats': [('aki', 'AKI - Amazon Kernel Image'),
                   ('ami', 'AMI - Amazon Machine Image'),
                   ('ari', 'ARI - Amazon Ramdisk Image'),
                   ('iso', 'ISO - Optical Disk Image'),
                   ('qcow2', 'QCOW2 - QEMU Emulator'),
                   ('raw', 'Raw'),
                   ('vdi', 'VDI - Virtual Disk Image'),
                   ('vhd', 'VHD - Virtual Hard Disk'),
                   ('vhdx', 'VHDX - Large Virtual Hard Disk'),
                   ('vmdk', 'VMDK - Virtual Machine Disk')]}
HORIZON_IMAGES_UPLOAD_MODE = 'direct'
OPENSTACK_HEAT_STACK = {'enable_user_pass': False}
FOURNINES_HIDDEN_PLUGINS = []
SECURITY_GROUP_RULES = {'all_tcp': {'name': 'All TCP', 'ip_protocol': 'tcp', 'from_port': '1', 'to_port': '65535'},
 'all_udp': {'name': 'All UDP', 'ip_protocol': 'udp', 'from_port': '1', 'to_port': '65535'},
 'all_icmp': {'name': 'All ICMP', 'ip_protocol': 'icmp', 'from_port': '-1', 'to_port': '-1'},
 'ssh': {'name': 'SSH', 'ip_protocol': 'tcp', 'from_port': '22', 'to_port': '22'},
 'dns': {'name': 'DNS', 'ip_protocol': 'tcp', 'from_port': '53', 'to_port': '53'},
 'http': {'name': 'HTTP', 'ip_protocol': 'tcp', 'from_port': '80', 'to_port': '80'},
 'https': {'name': 'HTTPS', 'ip_protocol': 'tcp', 'from_port': '443', 'to_port': '443'},
 'smtp': {'name': 'SMTP', 'ip_protocol': 'tcp', 'from_port': '25', 'to_port': '25'},
 'mysql': {'name': 'MySQL', 'ip_protocol': 'tcp', 'from_port': '3306', 'to_port': '3306'},
 'rdp': {'name': 'RDP', 'ip_protocol': 'tcp', 'from_port': '3389', 'to_port': '3389'}}
LOGGING = {'version': 1,
 'disable_existing_loggers': False,
 'formatters': {'plain': {'format': '%(levelname)s %(name)s %(message)s'}},
 'handlers': {'console': {'class': 'logging.StreamHandler', 'formatter': 'plain'}},
 'root': {'handlers': ['console'], 'level': 'INFO'}}

MIDDLEWARE = (*MIDDLEWARE, "openstack_dashboard.local.horizon_login.default_domain")
HORIZON_CONFIG["customization_module"] = "openstack_dashboard.local.horizon_overrides"
TEMPLATES[0]["DIRS"].insert(0, "/etc/horizon/templates")
POLICY_FILES.update({'orchestration': '/usr/lib/python3/dist-packages/heat_dashboard/conf/heat_policy.yaml', 'instance-ha': '/usr/lib/python3/dist-packages/masakaridashboard/conf/masakari_policy.yaml'})
DEFAULT_POLICY_FILES.update({'orchestration': '/usr/lib/python3/dist-packages/heat_dashboard/conf/default_policies/heat.yaml'})

import sys

# No query timeouts: migrating a large table may take long.
if "migrate" in sys.argv:
    DATABASES["default"] = {**DATABASES["default"], "OPTIONS": {}}
