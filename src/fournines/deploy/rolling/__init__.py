"""The rolling runner under `apply`, `update`, `upgrade` and `secrets rotate`.

phase.py           what an operation declares
runner.py          batches, drains, hands over, restarts, resumes
preconditions.py   peers' health and ok-to-stop checks
guard.py           stops at a new problem
checkpoint.py      progress, stored on the hosts
lock.py            keeps exclusive restarts apart from all others
"""
