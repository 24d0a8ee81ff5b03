# The classic small cloud as a lab: two controllers under Pacemaker, active and backup. It needs about 9 GB of memory.
# `nines up pair` builds it; `nines drill -c pair power-loss --target writer` fails it over. See docs/pair.md.
name: pair
sla: 99.9  # availability target (SLO), in per cent
provider: {kind: lab}

feeds: [a, b]
switches: [s1, s2]
racks:
  r[1-3]: {feeds: [a, b], switches: [s1, s2]}

# The subnets are placeholders: any will do that this machine does not use.
networks:
  management: {cidr: 10.78.0.0/24, vip: 10.78.0.10}
  tunnel: {cidr: 10.78.1.0/24}
  storage: {cidr: 10.78.2.0/24}
  external: {cidr: 10.78.3.0/24}

hosts:
  c[1-2]:
    roles: [control]
    rack: r[1-2]
    networks:
      management: 10.78.0.[11-12]
      storage: 10.78.2.[11-12]

  n[1-2]:  # both serve DHCP; each router is active on one of them
    roles: [network]
    rack: r[1-2]
    networks:
      management: 10.78.0.[21-22]
      tunnel: 10.78.1.[21-22]
      external: 10.78.3.[21-22]

  s[1-3]:  # Ceph with three copies, under images, volumes, guests' disks and S3
    roles: [storage]
    rack: r[1-3]
    networks:
      management: 10.78.0.[31-33]
      storage: 10.78.2.[31-33]
    disks: {a: {db_gigabytes: 2}}  # one OSD, with its journal on a second device

  g[1-2]:
    roles: [compute]
    rack: r[1-2]
    networks:
      management: 10.78.0.[41-42]
      tunnel: 10.78.1.[41-42]
      storage: 10.78.2.[41-42]

services:
  # Each fails over with its disk and its address. On real hosts, add `device`; `disk: drbd` then needs no SAN.
  galera: {strategy: active-backup, disk: shared, address: 10.78.0.8}
  rabbitmq: {strategy: active-backup, disk: shared, address: 10.78.0.9}
  # All of Cinder runs on one host, so it needs no etcd.
  cinder: {strategy: active-backup, moves: all}
  pacemaker:
    supervises: [keystone, glance, placement, nova, neutron, horizon]
  # Without a third vote, a fence delay decides after a partition. For one:
  # corosync: {tie_breaker: s3}

# Heartbeats and RPC calls must outlast a failover of the broker.
timers: {agent_down: 60, service_down: 60, rpc_response: 60}

# A failover waits for fencing and starts the database anew, so it takes longer than with three controllers.
budgets:
  controller-loss: &takeover {token: 45, read: 45, write: 45, image: 45, s3: 45, ui: 45, create: 90, attach: 90}
  database-writer-loss: *takeover
  message-queue-loss: {write: 45, create: 90, attach: 90}

accept:
  QUORUM-TWO: the site has two controllers
  SPOF-DISK: the LUNs are on a redundant array
  STRATEGY-SHARED-DISK: the LUNs are on a redundant array
  STRATEGY-BACKUP: the site has two controllers
