"""The named suites of lab tests. `python suites.py NAME[,NAME]` prints their files; without a name it lists them.

Every test file is in exactly one suite. A suite builds one lab and should finish within 45 minutes.
"""

import sys
from pathlib import Path

SUITES = {
    "lab": (
        "hosts, links, BMCs and the guest's image; apt; Ceph in racks",
        (
            *("lab", "lab_growth", "links", "fabric", "bare_packages", "guest_image", "ceph_racks", "shared_db"),
            "staging_mount",
        ),
    ),
    "services": (
        "plan and apply, bad hosts, TLS, the firewall, each service's own checks",
        ("cloud", "bad_hosts", "horizon", "firewall", "uwsgi", "watchdog", "memcached", "radosgw", "ceph", "tls"),
    ),
    "quorum": (
        "Galera, RabbitMQ and etcd in splits and blackouts",
        ("etcd", "rabbitmq", "galera", "galera_split", "lost"),
    ),
    "gray": (
        "hangs, overload and outliers",
        ("hangs", "overload", "outlier"),
    ),
    "rolling": (
        "standby and rolling restarts under load; Pacemaker changes; certificate renewal",
        ("drain", "cib_change", "certificate_renewal"),
    ),
    "options": (
        "Heat, active/backup volumes, a lab driven by SSH",
        ("heat", "horizon_panels", "template_urls", "active_backup", "ssh_provider"),
    ),
    "drills": (
        "drills of controllers, their audits, up after kill -9",
        ("audits", "verifier", "upper_bound", "drills"),
    ),
    "campaign": (
        "a short campaign, drills of storage",
        ("campaign", "storage_drills"),
    ),
    "guests": (
        "the default lab's up; routers and instance HA",
        ("guests", "status_lines", "members_and_hosts", "instance_ha", "unfenceable"),
    ),
    "evacuation": (
        "a compute host dies with guests in every state",
        ("evacuation",),
    ),
    "interrupted": (
        "recovery of lost requests; slow workers; nines repair",
        ("interrupted", "busy_volumes"),
    ),
    "workload": (
        "customers' operations in drills of each kind of host",
        ("workload",),
    ),
    "soak": (
        "50 drills with customers' operations on the populated cloud",
        ("soak",),
    ),
    "everyday": (
        "a customer's operations; encrypted volumes; MFA",
        (
            "everyday",
            "client_defaults",
            "encrypted_volumes",
            "mfa",
            "revocation",
            "password_policy",
            "pagination",
            "advisories",
            "scratch_areas",
        ),
    ),
    "tenants": (
        "S3, restic and rclone; aggregates, hints, TPMs; failed logins",
        ("s3", "standards", "login_limit", "placement", "tpm", "backup_clients"),
    ),
    "images": (
        "image import and image properties",
        ("image_import", "image_properties"),
    ),
    "clients": (
        "Ansible, a Debian guest, migration from another cloud",
        ("ansible", "migration", "debian_guest"),
    ),
    "hardening": (
        "internal TLS, compromised hosts, login methods, rotation",
        ("internal_tls", "compromised_hosts", "login_methods", "rotation"),
    ),
    "sso": (
        "OpenID Connect in a browser and on the command line",
        ("sso",),
    ),
    "site": (
        "a site's networks, overrides, storage and identity",
        ("site_fabric", "site_options", "site_ceph", "site_identity", "site_compute", "site_neutron", "site_vip"),
    ),
    "bare": (
        "the gate's cloud: resize, rolling change, maintenance, evacuation",
        ("bare_operations",),
    ),
    "community": (
        "clouds/community.yaml on bare hosts",
        ("community",),
    ),
    "external": (
        "an existing database, broker and Ceph",
        ("external_preflight", "external_services", "external_ceph"),
    ),
    "tempest": (
        "Tempest's smoke tests with their scenarios",
        ("tempest",),
    ),
    "maintenance": (
        "each kind of host out of service and back",
        ("maintain",),
    ),
    "shutdown": (
        "a planned shutdown and its start; the loss of all Ceph monitors",
        ("shutdown", "lost_monitors"),
    ),
    "site-blackout": (
        "three power cuts of all hosts, with customers' operations",
        ("site_blackout",),
    ),
    "restore": (
        "backups; restores after a dropped table and lost controllers",
        ("restore",),
    ),
    "offsite-engines": (
        "RBD diffs, buckets and restic, against one small Ceph",
        ("offsite_engines",),
    ),
    "offsite": (
        "off-site backups; restores of a project and the whole cloud",
        ("offsite",),
    ),
    "update": (
        "package updates of all hosts under probes",
        ("update",),
    ),
    "secrets": (
        "rotation of all secrets and the CA under probes",
        ("secrets",),
    ),
    "growth": (
        "bare hosts are added, replaced and removed",
        ("growth",),
    ),
    "release": (
        "Placement, Cinder and Nova go to Debian's next suite",
        ("release",),
    ),
    "release-cells": (
        "the same with two cells and a dead compute host",
        ("release_cells",),
    ),
    "release-pair": (
        "the same for daemons that Pacemaker runs",
        ("release_pair",),
    ),
    "pair": (
        "two controllers in power losses, partitions and blackouts",
        ("pair",),
    ),
    "agents": (
        "resource agents and operations on two controllers",
        ("pair_operations",),
    ),
    "tie-breaker": (
        "qdevice and garbd; every API active/backup",
        ("tie_breaker",),
    ),
    "drbd": (
        "DRBD's failover and split-brain in two QEMU guests",
        ("drbd",),
    ),
    "kernel": (
        "KVM, kernel Open vSwitch and encrypted OSDs on two VMs",
        ("kernel",),
    ),
    "kvm": (
        "OpenStack on those VMs: reboots, panics, a new kernel",
        ("kvm",),
    ),
    "ovn": (
        "OVN and load balancers, with ten drills",
        ("ovn",),
    ),
    "dns": (
        "Designate, name servers and records for floating IPs",
        ("dns",),
    ),
    "metering": (
        "usage and alarms",
        ("metering",),
    ),
    "alerts": (
        "faults page a receiver and clear; maintenance is silent",
        ("alerts",),
    ),
    "logs": (
        "log search, the audit trail, and a member's nines watch",
        ("logs", "member_watch"),
    ),
    "cells": (
        "two Nova cells and their operations",
        ("cells", "cells_streams", "cells_operations"),
    ),
    "cells-drills": (
        "ten drills of two cells",
        ("cells_drills",),
    ),
    "cells-added": (
        "a cell is added to a running cloud",
        ("cells_added",),
    ),
    "regions": (
        "two regions with one Keystone, each in turn dark",
        ("regions",),
    ),
    "promotion": (
        "the standby region takes Keystone over, and gives it back",
        ("promotion",),
    ),
    "anycast": (
        "an anycast VIP on controllers in routed racks",
        ("anycast",),
    ),
    "upgrade": (
        "labs built by the releases, upgraded by apply",
        ("upgrade",),
    ),
}


def files(suite):
    return [next(Path(__file__).parent.glob(f"*/test_{name}.py")) for name in SUITES[suite][1]]


if __name__ == "__main__":
    listing = "\n".join(f"  {name:<15} {about}" for name, (about, _) in SUITES.items())
    if len(sys.argv) != 2 or not set(names := sys.argv[1].split(",")) <= set(SUITES):
        sys.exit(f"--suite takes one or more of these, separated by commas:\n{listing}")
    print(*(file for name in names for file in files(name)), sep="\n")
