"""OVN, which replaces Neutron's agents with `services.neutron.backend: ovn`; see docs/deploy/ovn.md."""
