# A lab shaped like a real site: converged hosts, a routed rack, tunnels over management, a public VIP, and provider
# networks on a trunk.
name: test
provider: {kind: lab}

feeds: [a, b]
switches: [s1, s2]
racks:
  r[1-4]: {feeds: [a, b], switches: [s1, s2]}

networks:
  management:
    cidr: 10.75.0.0/24
    vip: 10.75.0.10
    racks:
      r4: {cidr: 10.75.1.0/24}
  storage: {cidr: 10.75.2.0/24}
  external: {cidr: 10.75.3.0/24}
  replication: {cidr: 10.75.4.0/24}
  public: {cidr: 10.75.5.0/24, vip: 10.75.5.10, cidr6: "fd75:5::/64", vip6: "fd75:5::10"}

physical_networks:
  trunk: {device: eth1}

provider_networks:
  blue: {physical: trunk, vlan: 20, shared: true, cidr: 10.75.20.0/24, cidr6: "fd75:20::/64"}
  green: {physical: trunk, vlan: 30, cidr: 10.75.30.0/24}

hosts:
  a[1-3]:
    roles: [control, network, compute, storage]
    rack: r[1-3]
    networks:
      management: 10.75.0.[11-13]
      storage: 10.75.2.[11-13]
      external: 10.75.3.[11-13]
      replication: 10.75.4.[11-13]
      public: 10.75.5.[11-13]
    disks: {a: {gigabytes: 8}}

  g1:
    roles: [compute]
    rack: r4
    networks:
      management: 10.75.1.41
      storage: 10.75.2.41
      external: 10.75.3.41
