"""Rotation of the accounts of services and of the CA; the phases are described in `state/rotation.py`."""
