"""Suspends the RGW users of projects that are disabled or deleted, and lifts that when a project is enabled again.

RGW does not ask Keystone about anonymous requests and TempURLs, so it would serve them forever. This runs beside every
gateway, and the one that holds a lease in Ceph does the work. It deletes nothing.

radosgw_suspension.py CONFIG      {keystone, user, password_file, ca, ceph_conf, ceph_user}
"""

import hashlib
import importlib
import json
import re
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any

from fournines.commands import capture
from fournines.services.ceph.onhost.radosgw_suspension_rule import Revision, decide, enabled
from fournines.services.openstack.common.onhost.openstack_client import ApiError, OpenStackClient

INTERVAL_S = 10
LEASE_S = 25
_AT_ONCE = 4
_POOL = "default.rgw.meta"
_PROJECT_USER = re.compile(r"([0-9a-f]{32})\$\1")
_RESTORE_KEY = "fournines-offsite-0-"
"""A user has this key while a restore that created it fills its buckets (`offsite_gateway.py`)."""


class AdminError(Exception):
    """radosgw-admin failed."""


class Projects:
    """Keystone's view. Every method raises ApiError unless Keystone has answered."""

    def __init__(self, client: OpenStackClient) -> None:
        self._client = client

    def records(self) -> "dict[str, Any]":
        """Projects and domains by ID. It may lack some."""
        found: dict[str, Any] = {}
        for path in ("/projects?is_domain=false", "/projects?is_domain=true"):
            marker = ""
            while True:
                answer = self._client.request("GET", path + marker)
                new = {each["id"]: each for each in answer["projects"] if each["id"] not in found}
                found |= new
                if not new or not answer["links"].get("next"):
                    break
                marker = f"&marker={answer['projects'][-1]['id']}"
        return found

    def enabled(self, project: str) -> "bool | None":
        """Asks for this one project, since only Keystone's own words prove that it was deleted."""
        try:
            own = self._client.request("GET", f"/projects/{project}")["project"]
        except ApiError as error:
            if error.status == 404 and f"Could not find project: {project}" in str(error):
                return False
            raise
        domain = self._client.request("GET", f"/projects/{own['domain_id']}")["project"]
        return enabled(project, {project: own, domain["id"]: domain})


class Users:
    """RGW's users, by project, and our marks. It lists them through librados: radosgw-admin is too slow to poll."""

    def __init__(self, config: "dict[str, str]") -> None:
        # Only available to Debian's system Python.
        self._rados: Any = importlib.import_module("rados")
        # No admin socket, or these clients would take over the gateway's.
        self._login = ("--conf", config["ceph_conf"], "--name", config["ceph_user"], "--admin_socket=")
        timeouts = dict.fromkeys(("client_mount_timeout", "rados_osd_op_timeout", "rados_mon_op_timeout"), "20")
        options = {"admin_socket": "", **timeouts}
        self._cluster = self._rados.Rados(name=config["ceph_user"], conffile=config["ceph_conf"], conf=options)
        self._cluster.connect()
        self._users = self._namespace("users.uid")
        self._marks = self._namespace("fournines.suspended")
        self._lease = self._namespace("fournines.lease")
        self.errors: tuple[type[Exception], ...] = (self._rados.Error, AdminError)

    def _namespace(self, name: str) -> Any:
        ioctx = self._cluster.open_ioctx(_POOL)
        ioctx.set_namespace(name)
        return ioctx

    def lease(self) -> bool:
        """Takes or renews it. False: another host has it."""
        may_renew = 1
        try:
            self._lease.lock_exclusive("suspension", "lease", socket.gethostname(), duration=LEASE_S, flags=may_renew)
        except self._rados.ObjectBusy:
            return False
        return True

    def projects(self) -> "set[str]":
        return {found[1] for each in self._users.list_objects() if (found := _PROJECT_USER.fullmatch(each.key))}

    def marked(self) -> "set[str]":
        return {each.key for each in self._marks.list_objects()}

    def version(self, project: str) -> bytes:
        """Changes with every write of the user."""
        return self._users.get_xattr(f"{project}${project}", "ceph.objclass.version")

    def mark(self, project: str) -> "Revision | None":
        try:
            return Revision(*json.loads(self._marks.read(project)))
        except self._rados.ObjectNotFound:
            return None

    def set_mark(self, project: str, mark: "Revision | None") -> None:
        if mark:
            self._marks.write_full(project, json.dumps(mark).encode())
        else:
            self._marks.remove_object(project)

    def admin(self, *words: str) -> Any:
        done = capture("timeout", "120", "radosgw-admin", *self._login, *words)
        if done.returncode:
            raise AdminError(f"radosgw-admin {' '.join(words)}: {done.stderr.strip()[-300:]}")
        return json.loads(done.stdout)


class Suspender:
    def __init__(self, projects: Projects, users: Users) -> None:
        self._projects = projects
        self._users = users
        self._settled: dict[str, bytes] = {}
        """Project -> the version at which its user was found suspended."""

    def round(self) -> None:
        known = self._users.projects()
        marked = self._users.marked()
        for project in marked - known:
            self._users.set_mark(project, None)
        records = self._projects.records() if known else {}
        listed = {project: enabled(project, records) for project in known}
        # Changes first: after a takeover, all earlier suspensions are looked at again.
        due = sorted(
            (project for project, state in listed.items() if not state or project in marked),
            key=lambda project: project in marked and not listed[project],
        )
        # Those wait for later rounds, a few at a time, so that they delay no change.
        budget = _AT_ONCE
        with ThreadPoolExecutor(_AT_ONCE) as threads:
            pending = set[Any]()
            for project in due:
                if project in marked and not listed[project] and project not in self._settled:
                    if not budget:
                        continue
                    budget -= 1
                pending.add(threads.submit(self._follow, project, listed[project]))
            while pending:
                done, pending = wait(pending, timeout=INTERVAL_S)
                for each in done:
                    each.result()
                if pending and not self._users.lease():
                    threads.shutdown(cancel_futures=True)
                    return

    def _follow(self, project: str, listed: "bool | None") -> None:
        """One project's failure does not stop the others."""
        try:
            version = self._users.version(project)
            if not listed and self._settled.get(project) == version:
                return
            self._settled.pop(project, None)
            state = self._projects.enabled(project) if listed is None else listed
            if state is not None and self._apply(project, state):
                self._settled[project] = version
        except (ApiError, *self._users.errors) as error:
            print(f"project {project}: {error}", flush=True)

    def _apply(self, project: str, project_enabled: bool) -> bool:
        """Returns whether the user was suspended already, and stays so."""
        uid = f"{project}${project}"
        record = self._users.admin("metadata", "get", f"user:{uid}")
        fields = dict(record["data"])
        suspended = bool(fields.pop("suspended"))
        if not suspended and any(key["access_key"].startswith(_RESTORE_KEY) for key in fields["keys"]):
            return False
        digest = hashlib.sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()
        mark = self._users.mark(project)
        action, next_mark = decide(project_enabled, suspended, Revision(record["ver"]["ver"], digest), mark)
        if next_mark and next_mark != mark:
            self._users.set_mark(project, next_mark)
        if action:
            self._users.admin("user", action, f"--uid={uid}")
            print(f"project {project}: {'enabled' if project_enabled else 'suspended'} its RGW user", flush=True)
        if mark and not next_mark:
            self._users.set_mark(project, None)
            if not action:
                print(f"project {project}: its RGW user was changed by hand, and stays suspended", flush=True)
        return suspended and not action


def main(path: str) -> None:
    config = json.loads(Path(path).read_text(encoding="utf-8"))
    password = Path(config["password_file"]).read_text(encoding="utf-8").strip()
    users = Users(config)
    suspender = Suspender(Projects(OpenStackClient({**config, "password": password}, config["keystone"])), users)
    while True:
        try:
            if users.lease():
                suspender.round()
        except (ApiError, *users.errors) as error:
            print(f"nothing was changed: {error}", flush=True)
        time.sleep(INTERVAL_S)


if __name__ == "__main__":
    main(sys.argv[1])
