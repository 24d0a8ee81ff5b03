"""Desired state -> plan -> apply. The desired state is plain data: `fournines.model.resources` and `.steps`.

stages.py base.py firewall.py    turn a cloud into stages
gather.py preflight.py plan.py   compare the stages with the hosts
apply.py rollout.py              write to all hosts, then start and restart stage by stage
rolling/ driver.py impact.py     the rolling runner, its actions on one member, and what they cost customers
agent/ transport.py              the program that runs on hosts, and how it is called
lock.py shared_state.py          one run at a time, and one vault, for operators on several machines
inspect.py                       current health and facts of a cloud
"""
