# The SLO with a per cent sign. The addresses are placeholders.
name: site
sla: 99.99%
provider: {kind: ssh}
feeds: [a, b]
switches: [sa, sb]
racks:
  r[1-3]: {feeds: [a, b], switches: [sa, sb]}
networks:
  management: {cidr: 198.51.100.0/26, vip: 198.51.100.10, gateway: 198.51.100.1, trunk: true}
  tunnel: {cidr: 198.51.100.64/26, mtu: 9000, trunk: true}
  storage: {cidr: 198.51.100.128/26, trunk: true}
  external: {cidr: 203.0.113.0/24, gateway: 203.0.113.1, trunk: true}
hosts:
  ctl[1-3]:
    roles: [control, network]
    rack: r[1-3]
    networks: {management: "198.51.100.[11-13]", tunnel: "198.51.100.[71-73]", storage: "198.51.100.[131-133]", external: "203.0.113.[11-13]"}
    bmc: {address: "198.51.100.[201-203]", system: /redfish/v1/Systems/1, username: fence, password_file: /etc/fournines/bmc-password}
  cmp[1-3]:
    roles: [compute]
    rack: r[1-3]
    networks: {management: "198.51.100.[21-23]", tunnel: "198.51.100.[81-83]", storage: "198.51.100.[141-143]"}
    bmc: {address: "198.51.100.[211-213]", system: /redfish/v1/Systems/1, username: fence, password_file: /etc/fournines/bmc-password}
  sto[1-3]:
    roles: [storage]
    rack: r[1-3]
    networks: {management: "198.51.100.[31-33]", storage: "198.51.100.[151-153]"}
    disks: {d0: {device: /dev/disk/by-path/bay0}, d1: {device: /dev/disk/by-path/bay1}}
