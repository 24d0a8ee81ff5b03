# A container as controller and monitor, and two emulated servers. The tests fill in SSH_KEY and BMC_PASSWORD_FILE.
name: vm
provider: {kind: ssh, user: deploy, key: SSH_KEY}
site: {proxy: "http://10.93.0.1:3142", ntp: [10.93.0.1]}

networks:
  management: {cidr: 10.93.0.0/24, vip: 10.93.0.10, gateway: 10.93.0.1}
  tunnel: {cidr: 10.93.1.0/24}
  migration: {cidr: 10.93.2.0/24}
  external: {cidr: 10.93.3.0/24, gateway: 10.93.3.1}

hosts:
  c1:
    roles: [control]
    memory_gigabytes: 16
    networks: {management: 10.93.0.11}

  v[1-2]:
    roles: [compute, network, storage]
    networks:
      management: 10.93.0.[41-42]
      tunnel: 10.93.1.[41-42]
      migration: 10.93.2.[41-42]
      external: 10.93.3.[41-42]
    disks:
      a: {device: /dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_a, db: /dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_db, encrypted: true}
      b: {device: /dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_b, db: /dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_db}
    bmc:
      address: 10.93.0.1
      port: 70[41-42]
      system: /redfish/v1/Systems/1
      username: fence
      password_file: BMC_PASSWORD_FILE
      verify: false

timers: {member_start: 900, osd_heartbeat_grace: 60}  # emulated processors are slow

services:
  ceph: {role: control, size: 2, min_size: 1, config: {osd: {osd_mclock_skip_benchmark: true}}}
  nova-compute: {huge_pages: {size: 2M, count: 64}}
