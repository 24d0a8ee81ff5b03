# A public cloud of 30 hosts in three racks, for paying customers: a public VIP, a Keystone domain for each customer,
# quotas, S3 storage and off-site backups. It survives the loss of any one rack.
# The subnets, addresses, names and files are placeholders: replace them with yours.
name: medium
sla: 99.99  # availability target (SLO), in per cent
provider: {kind: ssh, user: root, key: ~/.ssh/id_ed25519}

# Failure domains. oob: the out-of-band switch, used only by the BMCs.
feeds: [a, b]
switches: [r1-left, r1-right, r2-left, r2-right, r3-left, r3-right, oob]
racks:
  r[1-3]: {feeds: [a, b], switches: ["r[1-3]-left", "r[1-3]-right"]}

networks:  # trunk: bonded over both switches of a rack
  management: {cidr: 10.50.0.0/24, vip: 10.50.0.10, gateway: 10.50.0.1, trunk: true}
  tunnel: {cidr: 10.50.1.0/24, mtu: 9000, trunk: true}
  storage: {cidr: 10.50.2.0/24, mtu: 9000, trunk: true}
  public: {cidr: 198.51.100.0/28, vip: 198.51.100.10, gateway: 198.51.100.1, trunk: true}  # APIs, dashboard and S3
  external: {cidr: 203.0.113.0/24, gateway: 203.0.113.1, trunk: true}  # routers and floating IPs
public: {name: cloud.example.net, certificate: /etc/fournines/public.pem}

site:
  domain: dc1.example.net
  ntp: [ntp1.example.net, ntp2.example.net, ntp3.example.net]

# Keys that begin with x- only hold anchors.
x-bmc: &bmc {system: /redfish/v1/Systems/1, username: fence, password_file: /etc/fournines/bmc-password, switches: oob}
x-compute: &compute {roles: compute, cores: 64, memory_gigabytes: 512}
x-storage: &storage
  roles: storage
  cores: 32
  memory_gigabytes: 128
  disks:
    nvme1: {device: /dev/disk/by-path/pci-0000:5e:00.0-nvme-1, gigabytes: 15360}
    nvme2: {device: /dev/disk/by-path/pci-0000:5f:00.0-nvme-1, gigabytes: 15360}
    nvme3: {device: /dev/disk/by-path/pci-0000:60:00.0-nvme-1, gigabytes: 15360}
    nvme4: {device: /dev/disk/by-path/pci-0000:61:00.0-nvme-1, gigabytes: 15360}

hosts:
  ctl[1-3]:
    roles: control
    rack: r[1-3]
    cores: 32
    memory_gigabytes: 256
    networks:
      management: 10.50.0.[11-13]
      tunnel: 10.50.1.[11-13]
      storage: 10.50.2.[11-13]
      public: 198.51.100.[11-13]
    bmc: {<<: *bmc, address: "10.50.9.[11-13]"}

  net[1-3]:
    roles: network
    rack: r[1-3]
    cores: 16
    memory_gigabytes: 64
    networks: {management: "10.50.0.[21-23]", tunnel: "10.50.1.[21-23]", external: "203.0.113.[21-23]"}
    bmc: {<<: *bmc, address: "10.50.9.[21-23]"}

  sto[1-3]:
    <<: *storage
    rack: r[1-3]
    networks: {management: "10.50.0.[31-33]", storage: "10.50.2.[31-33]"}
    bmc: {<<: *bmc, address: "10.50.9.[31-33]"}
  sto[4-6]:
    <<: *storage
    rack: r[1-3]
    networks: {management: "10.50.0.[34-36]", storage: "10.50.2.[34-36]"}
    bmc: {<<: *bmc, address: "10.50.9.[34-36]"}

  cmp[101-106]:
    <<: *compute
    rack: r1
    networks: {management: "10.50.0.[111-116]", tunnel: "10.50.1.[111-116]", storage: "10.50.2.[111-116]"}
    bmc: {<<: *bmc, address: "10.50.9.[111-116]"}
  cmp[201-206]:
    <<: *compute
    rack: r2
    networks: {management: "10.50.0.[121-126]", tunnel: "10.50.1.[121-126]", storage: "10.50.2.[121-126]"}
    bmc: {<<: *bmc, address: "10.50.9.[121-126]"}
  cmp[301-306]:
    <<: *compute
    rack: r3
    networks: {management: "10.50.0.[131-136]", tunnel: "10.50.1.[131-136]", storage: "10.50.2.[131-136]"}
    bmc: {<<: *bmc, address: "10.50.9.[131-136]"}

services:
  keystone:
    lockout: {attempts: 5, seconds: 900}
    domains: {customer-a: {}, customer-b: {}}
  # Default quotas of a project. Those of volumes are in Cinder's database: `openstack quota set --default`.
  nova:
    config: {quota: {instances: 20, cores: 64, ram: 131072}}
  neutron:
    config: {quotas: {quota_network: 10, quota_router: 2, quota_floatingip: 5}}
  glance: {project_gigabytes: 200}
  radosgw: {project_gigabytes: 1000}  # S3
  ceph: {failure_domain: rack}  # three replicas in three racks
  backup:  # of the control plane, nightly, to a bucket outside this cloud
    recipients_file: /etc/fournines/backup-recipients
    s3: {url: "https://s3.example.org/cloud-backups", access_key: backup, key_file: /etc/fournines/backup-s3-key}
    verify: true

# With the default of 15 s, broker failovers keep guest creation below 99.99 %. 8 s is the lab's value: drill it on your
# hosts under load, because a broker that stalls for 6 s may be declared down.
timers: {rabbit_ticktime: 8}

# The expected workload. It still fits after the loss of a rack or a host.
load: {guest_vcpus: 2400, guest_memory_gigabytes: 5400, stored_gigabytes: 45000, requests_at_once: 12}
