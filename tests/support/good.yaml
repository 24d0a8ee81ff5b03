# A sound design on real hosts: three racks, two feeds, two switches, out-of-band fencing. `nines check` finds no error.
name: good
sla: 99.9
provider: {kind: ssh}
feeds: [a, b]
switches: [s1, s2, oob]
racks:
  r[1-3]: {feeds: [a, b], switches: [s1, s2]}
networks:
  management: {cidr: 10.20.0.0/24, vip: 10.20.0.10, trunk: true}
  tunnel: {cidr: 10.20.1.0/24, mtu: 9000, trunk: true}
  storage: {cidr: 10.20.2.0/24, mtu: 9000, trunk: true}
  external: {cidr: 203.0.113.0/24, gateway: 203.0.113.1, trunk: true}
hosts:
  ctl[1-3]:
    roles: [control]
    rack: r[1-3]
    networks: {management: "10.20.0.[11-13]", storage: "10.20.2.[11-13]", tunnel: "10.20.1.[11-13]"}
    bmc: {address: "10.20.9.[11-13]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, switches: [oob]}
  net[1-3]:
    roles: [network]
    rack: r[1-3]
    networks: {management: "10.20.0.[21-23]", tunnel: "10.20.1.[21-23]", external: "203.0.113.[21-23]"}
    bmc: {address: "10.20.9.[21-23]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, switches: [oob]}
  sto[1-2]:
    roles: [storage]
    rack: r1
    networks: {management: "10.20.0.[31-32]", storage: "10.20.2.[31-32]"}
    disks: {d1: {device: /dev/disk/by-path/a, gigabytes: 4000}, d2: {device: /dev/disk/by-path/b, gigabytes: 4000}}
    bmc: {address: "10.20.9.[31-32]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, switches: [oob]}
  sto[3-4]:
    roles: [storage]
    rack: r2
    networks: {management: "10.20.0.[33-34]", storage: "10.20.2.[33-34]"}
    disks: {d1: {device: /dev/disk/by-path/a, gigabytes: 4000}, d2: {device: /dev/disk/by-path/b, gigabytes: 4000}}
    bmc: {address: "10.20.9.[33-34]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, switches: [oob]}
  sto[5-6]:
    roles: [storage]
    rack: r3
    networks: {management: "10.20.0.[35-36]", storage: "10.20.2.[35-36]"}
    disks: {d1: {device: /dev/disk/by-path/a, gigabytes: 4000}, d2: {device: /dev/disk/by-path/b, gigabytes: 4000}}
    bmc: {address: "10.20.9.[35-36]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, switches: [oob]}
  cmp[1-2]:
    roles: [compute]
    rack: r1
    cores: 32
    memory_gigabytes: 256
    networks: {management: "10.20.0.[41-42]", tunnel: "10.20.1.[41-42]", storage: "10.20.2.[41-42]"}
    bmc: {address: "10.20.9.[41-42]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, switches: [oob]}
  cmp[3-4]:
    roles: [compute]
    rack: r2
    cores: 32
    memory_gigabytes: 256
    networks: {management: "10.20.0.[43-44]", tunnel: "10.20.1.[43-44]", storage: "10.20.2.[43-44]"}
    bmc: {address: "10.20.9.[43-44]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, switches: [oob]}
  cmp[5-6]:
    roles: [compute]
    rack: r3
    cores: 32
    memory_gigabytes: 256
    networks: {management: "10.20.0.[45-46]", tunnel: "10.20.1.[45-46]", storage: "10.20.2.[45-46]"}
    bmc: {address: "10.20.9.[45-46]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, switches: [oob]}
load: {guest_vcpus: 300, guest_memory_gigabytes: 800, stored_gigabytes: 4000, requests_at_once: 6}
services:
  ceph: {failure_domain: rack}
