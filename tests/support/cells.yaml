# Two cells under three controllers.
name: cells
sla: 99.9  # in per cent
provider: {kind: lab}

feeds: [a, b]
switches: [s1, s2]
racks:
  r[1-3]: {feeds: [a, b], switches: [s1, s2]}

# The subnets are placeholders: any will do that this machine does not use.
networks:
  management: {cidr: 10.84.0.0/24, vip: 10.84.0.10}
  tunnel: {cidr: 10.84.1.0/24}
  storage: {cidr: 10.84.2.0/24}
  external: {cidr: 10.84.3.0/24}

cells:
  cell2: {id: 2}

hosts:
  c1:
    roles: [control, storage]
    rack: r1
    networks: {management: 10.84.0.11, storage: 10.84.2.11}
    disks: {a: {}}

  c[2-3]:
    roles: [control, network, storage]
    rack: r[2-3]
    networks:
      management: 10.84.0.[12-13]
      tunnel: 10.84.1.[12-13]
      storage: 10.84.2.[12-13]
      external: 10.84.3.[12-13]
    disks: {a: {}}

  g[1-2]:
    roles: [compute]
    rack: r[1-2]
    networks:
      management: 10.84.0.[41-42]
      tunnel: 10.84.1.[41-42]
      storage: 10.84.2.[41-42]

  k[1-3]:
    roles: [cell]
    cell: cell2
    rack: r[1-3]
    networks:
      management: 10.84.0.[51-53]

  g[3-4]:
    roles: [compute]
    cell: cell2
    rack: r[2-3]
    networks:
      management: 10.84.0.[43-44]
      tunnel: 10.84.1.[43-44]
      storage: 10.84.2.[43-44]

services:
  galera:  # also for cell2
    buffer_pool_megabytes: 48
  rabbitmq: {stream_fanout: true}
