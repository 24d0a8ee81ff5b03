# A community cloud on five machines: three with every role, one for guests and storage, and one for storage only.
# Two external networks are VLANs on a trunk. NVMe and SATA disks each have a pool and a volume type.
# The subnets, addresses and names are placeholders: replace them with yours.
name: community
sla: 99.9  # availability target (SLO), in per cent
provider: {kind: ssh, user: root, key: ~/.ssh/id_ed25519}

# Failure domains. oob: the out-of-band switch, used only by the BMCs.
feeds: [a, b]
switches: [leaf-1, leaf-2, oob]
racks:
  r[1-3]: {feeds: [a, b], switches: [leaf-1, leaf-2]}

networks:  # trunk: bonded over both leaves
  management: {cidr: 10.40.0.0/24, vip: 10.40.0.10, gateway: 10.40.0.1, trunk: true}
  tunnel: {cidr: 10.40.1.0/24, mtu: 9000, trunk: true}
  storage: {cidr: 10.40.2.0/24, mtu: 9000, trunk: true}
  replication: {cidr: 10.40.3.0/24, mtu: 9000, trunk: true}  # between Ceph's OSDs
  public: {cidr: 198.51.100.0/28, vip: 198.51.100.10, gateway: 198.51.100.1, trunk: true}  # vip: for customers
public: {name: cloud.example.net}

# The hosts have no address on bond1. shared: guests may attach directly, besides using floating IPs.
physical_networks:
  uplink: {device: bond1, trunk: true}
provider_networks:
  internet: {physical: uplink, vlan: 100, shared: true, cidr: 203.0.113.0/24, gateway: 203.0.113.1}
  campus: {physical: uplink, vlan: 200, shared: true, cidr: 10.41.0.0/22, gateway: 10.41.0.1}

site:
  ntp: [ntp1.example.net, ntp2.example.net, ntp3.example.net]

# Keys that begin with x- only hold anchors.
x-bmc: &bmc {system: /redfish/v1/Systems/1, username: fence, password_file: /etc/fournines/bmc-password, switches: oob}
x-disks: &disks
  nvme1: {device: /dev/disk/by-path/pci-0000:5e:00.0-nvme-1, class: nvme, gigabytes: 3840}
  nvme2: {device: /dev/disk/by-path/pci-0000:5f:00.0-nvme-1, class: nvme, gigabytes: 3840}
  sata1: {device: /dev/disk/by-path/pci-0000:00:17.0-ata-3, class: hdd, gigabytes: 12000}
  sata2: {device: /dev/disk/by-path/pci-0000:00:17.0-ata-4, class: hdd, gigabytes: 12000}

hosts:
  node[1-3]:
    roles: [control, network, compute, storage]
    rack: r[1-3]
    networks:
      management: 10.40.0.[11-13]
      tunnel: 10.40.1.[11-13]
      storage: 10.40.2.[11-13]
      replication: 10.40.3.[11-13]
      public: 198.51.100.[11-13]
    disks: *disks
    bmc: {<<: *bmc, address: "10.40.9.[11-13]"}

  node4:
    roles: [compute, storage]
    rack: r1
    networks: {management: 10.40.0.14, tunnel: 10.40.1.14, storage: 10.40.2.14, replication: 10.40.3.14}
    disks: *disks
    bmc: {<<: *bmc, address: 10.40.9.14}
    services:
      nova-compute:  # flavors ask for the GPU with pci_passthrough:alias=gpu:1
        pci_devices: [{alias: gpu, vendor_id: 10de, product_id: 1eb8}]

  node5:
    roles: storage
    rack: r2
    networks: {management: 10.40.0.15, storage: 10.40.2.15, replication: 10.40.3.15}
    disks: *disks
    bmc: {<<: *bmc, address: 10.40.9.15}

services:
  backup: {recipients_file: /etc/fournines/backup-recipients}  # the databases, nightly
  ceph: {classes: [nvme, hdd], failure_domain: rack}  # the first class is the default
  nova-compute: {cpu_model: host-passthrough}  # live migration then needs identical CPUs
  neutron: {resolvers: [198.51.100.53, 198.51.100.54]}  # for guests; QoS is always on
  nova:
    policy:
      "os_compute_api:os-extended-server-attributes": "rule:project_reader_or_admin"  # members see their guests' hosts
