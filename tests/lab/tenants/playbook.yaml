# A tenant's usual resources. Variables: `cloud`, `image_file`, `public_key_file`. The tag `teardown` deletes them.
- hosts: localhost
  gather_facts: false
  module_defaults:
    group/openstack.cloud.openstack: {cloud: "{{ cloud }}", timeout: 600}
  tasks:
    - name: network
      openstack.cloud.network: {name: site}
    - name: subnet
      openstack.cloud.subnet:
        name: site
        network_name: site
        cidr: 192.168.76.0/24
        allocation_pools: [{start: 192.168.76.100, end: 192.168.76.200}]
    - name: router
      openstack.cloud.router: {name: site, network: external, interfaces: [site]}
    - name: security group
      openstack.cloud.security_group: {name: site, description: Web servers}
    - name: rule for an address range
      openstack.cloud.security_group_rule:
        {security_group: site, protocol: tcp, port_range_min: 22, port_range_max: 22, remote_ip_prefix: 0.0.0.0/0}
    - name: rule for a group
      openstack.cloud.security_group_rule: {security_group: site, protocol: icmp, remote_group: site}
    - name: key pair
      openstack.cloud.keypair: {name: site, public_key_file: "{{ public_key_file }}"}
    - name: image
      openstack.cloud.image:
        name: site
        filename: "{{ image_file }}"
        disk_format: raw
        container_format: bare
        # On any cloud, the module reports a change for a property that the SDK does not know, such as hw_input_bus.
        properties: {hw_rng_model: virtio, hw_disk_bus: scsi, hw_scsi_model: virtio-scsi}
    - name: volume
      openstack.cloud.volume: {name: site, size: 1, metadata: {role: data}}
    - name: server
      openstack.cloud.server:
        name: site
        image: site
        flavor: m1.tiny
        network: site
        key_name: site
        security_groups: [site]
        metadata: {role: web}
        auto_ip: false
    - name: floating IP
      openstack.cloud.floating_ip: {server: site, network: external, reuse: true, wait: true}
      register: address
    - name: boot  # A guest may miss a disk that is hot-plugged before that.
      ansible.builtin.wait_for: {host: "{{ address.floating_ip.floating_ip_address }}", port: 22, timeout: 600}
    - name: attachment
      openstack.cloud.server_volume: {server: site, volume: site}
    - name: container
      openstack.cloud.object_container: {name: site, metadata: {role: assets}, read_ACL: ".r:*"}

    - tags: [never, teardown]
      block:
        - name: container
          openstack.cloud.object_container: {name: site, state: absent}
        - name: server and floating IP
          openstack.cloud.server: {name: site, state: absent, delete_ips: true}
        - name: volume
          openstack.cloud.volume: {name: site, state: absent}
        - name: image
          openstack.cloud.image: {name: site, state: absent}
        - name: key pair
          openstack.cloud.keypair: {name: site, state: absent}
        - name: security group
          openstack.cloud.security_group: {name: site, state: absent}
        - name: router
          openstack.cloud.router: {name: site, state: absent}
        - name: subnet
          openstack.cloud.subnet: {name: site, state: absent}
        - name: network
          openstack.cloud.network: {name: site, state: absent}
