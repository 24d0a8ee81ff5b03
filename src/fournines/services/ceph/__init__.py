"""Ceph: monitors, managers, OSDs, the RADOS Gateway and pools."""
