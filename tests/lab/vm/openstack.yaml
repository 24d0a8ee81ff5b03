# Containers for the control plane and Ceph, and two emulated servers for guests and routers.
# The tests fill in SSH_KEY and BMC_PASSWORD_FILE.
name: vm
sla: 99
provider: {kind: ssh, user: deploy, key: SSH_KEY}
site: {proxy: "http://10.93.0.1:3142", ntp: [10.93.0.1]}

networks:
  management: {cidr: 10.93.0.0/24, vip: 10.93.0.10, gateway: 10.93.0.1}
  tunnel: {cidr: 10.93.1.0/24}
  migration: {cidr: 10.93.2.0/24}
  external: {cidr: 10.93.3.0/24, gateway: 10.93.3.1, floating: [10.93.3.100, 10.93.3.250]}

hosts:
  c1:
    roles: [control, storage]
    memory_gigabytes: 16
    networks: {management: 10.93.0.11}
    disks: {a: {device: /dev/vdb}}

  s1:
    roles: [storage]
    networks: {management: 10.93.0.31}
    disks: {a: {device: /dev/vdb}}

  v[1-2]:
    roles: [compute, network]
    networks:
      management: 10.93.0.[41-42]
      tunnel: 10.93.1.[41-42]
      migration: 10.93.2.[41-42]
      external: 10.93.3.[41-42]
    bmc:
      address: 10.93.0.1
      port: 70[41-42]
      system: /redfish/v1/Systems/1
      username: fence
      password_file: BMC_PASSWORD_FILE
      verify: false

timers:  # emulated processors are slow
  member_start: 1500
  rpc_response: 120
  agent_report: 60
  agent_down: 300
  service_report: 60
  service_down: 300
  guest_check_interval: 5
  guest_check_timeout: 10
  guest_check_fall: 6
  vrrp_advert: 3
  liveness_interval: 10
  monitor_interval: 10
  monitor_patience: 10
  check_interval: 5
  api_check_interval: 10

services:
  ceph: {role: control, size: 2, min_size: 1}
  instance-ha: {power_on: true}
  keystone: {password_hash_rounds: 4, cache_seconds: 600}
  # Under emulation, each resource audit takes 20 s, most of it for `ceph df`.
  nova-compute: {config: {DEFAULT: {update_resources_interval: 1800}}}
  neutron-openvswitch: {config: {agent: {polling_interval: 5}}}

accept:
  BACKUP-NONE: a test of compute and network hosts
  CEPH-MIN-SIZE: a test of compute and network hosts
  CEPH-SIZE: a test of compute and network hosts
  QUORUM-ONE: a test of compute and network hosts
  SPOF-HOST: a test of compute and network hosts
  SPOF-RACK: a test of compute and network hosts
