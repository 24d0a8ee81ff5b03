# The smallest real cloud that keeps its guests when any one host dies: three converged hosts with one disk each, and two
# compute hosts. The tests fill in SSH_KEY and BMC_PASSWORD_FILE, and add rare health checks.
name: site
sla: 99.9
provider: {kind: ssh, user: deploy, key: SSH_KEY}
site: {proxy: "http://10.78.0.1:3142"}  # the hosts' only way to packages

feeds: [a, b]
switches: [s1, s2]
racks:
  r[1-3]: {feeds: [a, b], switches: [s1, s2]}

networks:
  management: {cidr: 10.78.0.0/24, vip: 10.78.0.10, gateway: 10.78.0.1, trunk: true}
  tunnel: {cidr: 10.78.1.0/24, trunk: true}
  storage: {cidr: 10.78.2.0/24, trunk: true}
  external: {cidr: 10.78.3.0/24, gateway: 10.78.3.1, floating: [10.78.3.100, 10.78.3.250], trunk: true}

hosts:
  c[1-3]:
    roles: [control, network, storage]
    rack: r[1-3]
    memory_gigabytes: 16  # a container sees all of this machine's
    networks:
      management: 10.78.0.[11-13]
      tunnel: 10.78.1.[11-13]
      storage: 10.78.2.[11-13]
      external: 10.78.3.[11-13]
    disks: {a: {device: /dev/vdb}}
    bmc:
      address: 10.78.0.1
      port: 70[11-13]
      system: /redfish/v1/Systems/1
      username: fence
      password_file: BMC_PASSWORD_FILE
      verify: false

  g[1-2]:
    roles: [compute]
    rack: r[1-2]
    networks:
      management: 10.78.0.[41-42]
      tunnel: 10.78.1.[41-42]
      storage: 10.78.2.[41-42]
    bmc:
      address: 10.78.0.1
      port: 70[41-42]
      system: /redfish/v1/Systems/1
      username: fence
      password_file: BMC_PASSWORD_FILE
      verify: false

services:
  nova: {api_processes: 1}
  neutron: {rpc_state_report_workers: 0}
  nova-compute: {allow_emulation: true}  # a test machine seldom has KVM
  # On slow cores, a login at 12 rounds or with a cold cache takes over half of the token probe's deadline.
  keystone: {password_hash_rounds: 4, cache_seconds: 600}
