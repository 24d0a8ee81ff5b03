"""Pacemaker and Corosync: the VIP, fencing and active/backup services."""
