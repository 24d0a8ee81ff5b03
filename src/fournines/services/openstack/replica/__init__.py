"""The copy of Keystone's data in a standby region, and the fence of a superseded primary."""
