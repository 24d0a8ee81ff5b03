"""`nines restore`: replaces the cloud's databases by those of a backup, and leaves running guests alone.

archive.py       opens and checks an archive
workstation.py   gives a machine without the cloud's state the vault and the files from it
run.py           the procedure
reconcile.py     repairs the restored rows by what survived, through:
  guests.py        libvirt's domains, and the decision for each guest
  nova_rows.py     the statements for guests, attachments and hosts
  rbd.py           Ceph's images
  volumes.py       the decisions and statements for volumes, snapshots and volume backups
differences.py   what will be lost, and what the databases and the hosts disagree on afterwards
"""
