# The default lab with OVN instead of Neutron's agents, and with load balancers (Octavia) and DNS (Designate).
# `nines up ovn` builds it and boots three guests, two of them behind a load balancer.
name: ovn
sla: 99.99  # availability target (SLO), in per cent
provider: {kind: lab}

# Failure domains: power feeds, switches and racks.
feeds: [a, b]
switches: [s1, s2]
racks:
  r[1-3]: {feeds: [a, b], switches: [s1, s2]}

# The subnets are placeholders: any will do that this machine does not use.
networks:
  management: {cidr: 10.85.0.0/24, vip: 10.85.0.10}  # vip: the virtual IP of the APIs
  tunnel: {cidr: 10.85.1.0/24}
  storage: {cidr: 10.85.2.0/24}
  external: {cidr: 10.85.3.0/24}

hosts:
  c[1-3]:  # c1, c2 and c3; the ranges below expand in lockstep
    roles: [control]
    rack: r[1-3]
    networks:
      management: 10.85.0.[11-13]
      tunnel: 10.85.1.[11-13]
      storage: 10.85.2.[11-13]
      external: 10.85.3.[11-13]

  n[1-2]:
    roles: [network]  # OVN's gateways
    rack: r[1-2]
    networks:
      management: 10.85.0.[21-22]
      tunnel: 10.85.1.[21-22]
      external: 10.85.3.[21-22]

  s[1-3]:
    roles: [storage]
    rack: r[1-3]
    networks:
      management: 10.85.0.[31-33]
      storage: 10.85.2.[31-33]
    disks: {a: {}}

  g[1-2]:
    roles: [compute]
    rack: r[1-2]
    networks:
      management: 10.85.0.[41-42]
      tunnel: 10.85.1.[41-42]
      storage: 10.85.2.[41-42]
      external: 10.85.3.[41-42]  # for distributed floating IPs

services:
  neutron:
    backend: ovn
    resolvers: [10.85.3.1]  # a placeholder: a lab has no resolver
  octavia: {}
  designate: {}
  bind: {network: external}  # Designate's name servers, on the controllers
