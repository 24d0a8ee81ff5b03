"""The upgrade of OpenStack's services to a later release. Each declares its part as `Upgradable.upgrade`.

projects.py   what is upgraded where
releases.py   the supported upgrade paths
survey.py     what the hosts would install, and the reasons to refuse
phases.py     the procedure
run.py        begins or resumes it
"""
