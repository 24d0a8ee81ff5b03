# A lab shaped like a real site: converged hosts, a routed rack, tunnels over management, a public VIP, and provider
# networks on a trunk.
name: test
provider: {kind: lab}
site: {domain: dc1.example.net}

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
    disks: {a: {class: nvme}, b: {class: hdd}}

  g1:
    roles: [compute]
    rack: r4
    networks:
      management: 10.75.1.41
      storage: 10.75.2.41
      external: 10.75.3.41
    services:
      nova-compute:
        dedicated_cpus: "1"
        shared_cpus: "0"
        cpu_allocation_ratio: 8
        config:
          DEFAULT: {max_concurrent_builds: 4}

services:
  nova:
    config:
      DEFAULT: {max_concurrent_builds: 7}
      quota: {key_pairs: 123}
  neutron:
    config:
      quotas: {quota_router: 17}
      DEFAULT: {dhcp_lease_duration: 43200}
  cinder:
    policy: {"volume:get_all_transfers": "!"}
  horizon:
    config:
      SITE_BRANDING: "Zoe's $cloud"
  ceph:
    role: control
    classes: [nvme, hdd]
    pool_classes: {backups: hdd, objects: hdd}
    config:
      global: {osd_max_scrubs: 2}
      client.rgw: {rgw_ldap_searchfilter: "a #b; \"c\""}
  keystone:
    policy: {"identity:get_limit_model": "!"}
    lockout: {attempts: 3, seconds: 10}
    domains:
      partners: {}
      staff:
        ldap:
          url: ["ldaps://10.75.0.1:6635", "ldaps://10.75.0.1:6636"]  # the tests start slapd on the second
          suffix: dc=example,dc=net
          user: cn=reader,dc=example,dc=net
          password_file: /LDAP_FOLDER/password
          ca_file: /LDAP_FOLDER/ca.pem
          user_name_attribute: uid
          group_name_attribute: cn
