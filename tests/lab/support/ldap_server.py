"""Debian's slapd with a user and a group, over TLS."""

from __future__ import annotations

import base64
import tarfile
from pathlib import Path
from urllib.parse import urlsplit

from image_sandbox import Sandbox

from fournines.events import silent
from fournines.hosts.lab import packages
from fournines.state import Vault

BIND_PASSWORD = '"$suffix \\$x #é '
"""With what oslo.config would strip or expand."""
USER, USER_PASSWORD, GROUP = "ada", "analytical engine", "engineers"
_SUFFIX = "dc=example,dc=net"
_CONF = f"""\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
pidfile /srv/slapd.pid
TLSCertificateFile /srv/slapd.pem
TLSCertificateKeyFile /srv/slapd.pem
security tls=1
database mdb
suffix {_SUFFIX}
directory /srv/ldap
access to * by users read by anonymous auth
"""
_ENTRIES = f"""\
dn: {_SUFFIX}
objectClass: domain

dn: cn=reader,{_SUFFIX}
objectClass: person
sn: reader
userPassword:: {base64.b64encode(BIND_PASSWORD.encode()).decode()}

dn: ou=Users,{_SUFFIX}
objectClass: organizationalUnit

dn: cn=Ada Lovelace,ou=Users,{_SUFFIX}
objectClass: inetOrgPerson
sn: Lovelace
uid: {USER}
userPassword: {USER_PASSWORD}

dn: ou=UserGroups,{_SUFFIX}
objectClass: organizationalUnit

dn: cn={GROUP},ou=UserGroups,{_SUFFIX}
objectClass: groupOfNames
member: cn=Ada Lovelace,ou=Users,{_SUFFIX}
"""


def write_secrets(folder: Path) -> None:
    """Writes `ca.pem` and `password`, which the cloud file names. Keeps an existing CA."""
    Vault(folder).ca()
    (folder / "password").write_text(BIND_PASSWORD + "\n", encoding="utf-8")


def start(box: Sandbox, image: Path, folder: Path, *urls: str) -> None:
    """`folder`: that of `write_secrets`. It also caches the packages, which the image lacks."""
    with tarfile.open(packages.repository(image, ["slapd"], folder / "packages", silent)) as archive:
        for member in (each for each in archive if each.name.endswith(".deb")):
            package = archive.extractfile(member)
            assert package
            box.path("/srv/package.deb").write_bytes(package.read())
            box.run("sh", "-c", "dpkg-deb --fsys-tarfile /srv/package.deb | tar -xC / --keep-directory-symlink")
    box.run(
        "sh", "-ec", "mkdir -p /etc/ldap /srv/ldap; test -d /etc/ldap/schema || cp -r /usr/share/slapd/schema /etc/ldap"
    )
    box.write("/srv/slapd.pem", "".join(Vault(folder).certificate("slapd", (str(urlsplit(urls[0]).hostname),))))
    box.write("/srv/slapd.conf", _CONF)
    box.run("slapadd", "-f", "/srv/slapd.conf", stdin=_ENTRIES)
    box.start("slapd", f"ulimit -n 1024; slapd -d none -f /srv/slapd.conf -h '{' '.join(urls)}'", "slapd starting")


def signal(box: Sandbox, name: str) -> None:
    box.run("sh", "-c", f"kill -{name} $(cat /srv/slapd.pid)")
