"""Neutron: its servers, its agents and Open vSwitch."""
