"""`nines restore`: replaces the cloud's databases by those of a backup, and leaves running guests alone.

archive.py       opens and checks an archive
workstation.py   gives a machine without the cloud's state the vault and the files from it
run.py           the procedure
guests.py        corrects the restored rows of guests that have moved or started since
differences.py   what will be lost, and what the databases and the hosts disagree on afterwards
"""
