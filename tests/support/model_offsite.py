"""A site and its off-site store in memory, under the real backup and restore. SQLite runs the catalog's queries."""

import contextlib
import io
import itertools
import json
import sqlite3
import sys
import tarfile
import threading
import time
import uuid
from collections import defaultdict
from pathlib import Path
from types import SimpleNamespace

import model_rbd
import model_rgw

from fournines.services.offsite.onhost import (
    offsite_backup,
    offsite_bucket_restore,
    offsite_catalog,
    offsite_guests,
    offsite_images,
    offsite_instant,
    offsite_objects,
    offsite_points,
)
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_gateway import Gateway
from fournines.services.offsite.onhost.offsite_restic import OffsiteError, Restic
from fournines.services.offsite.onhost.offsite_restore import Restore
from fournines.services.offsite.onhost.offsite_store import Store

PROJECTS = ("a" * 32, "b" * 32)
DAY = 86400
_TABLES = {
    "information_schema": {"schemata": "schema_name"},
    "keystone": {"project": "id, name, is_domain DEFAULT 0"},
    "barbican": {"secrets": "id", "encrypted_data": "secret_id, kek_id, cypher_text, kek_meta_extended"},
    "cinder": {
        "volumes": "id, project_id, display_name, host DEFAULT 'h@ceph#ceph', _name_id, size, volume_type_id,"
        " display_description, bootable, encryption_key_id, status DEFAULT 'available', launched_at DEFAULT 1,"
        " migration_status",
        "volume_types": "id, name",
        "volume_metadata": "volume_id, `key`, value",
        "volume_glance_metadata": "volume_id, `key`, value",
        "snapshots": "id, volume_id, status DEFAULT 'available'",
        "backups": "id, project_id, display_name, container DEFAULT 'backups', volume_id, snapshot_id,"
        " service_metadata, created_at, status DEFAULT 'available'",
    },
    "nova": {
        "instances": "uuid, project_id, display_name, host DEFAULT 'g1', launched_at DEFAULT 1,"
        " vm_state DEFAULT 'active', task_state",
        "instance_system_metadata": "instance_uuid, `key`, value",
        "block_device_mapping": "id, instance_uuid, volume_id, source_type, destination_type, boot_index, guest_format",
    },
    "glance": {
        "images": "id, owner, name, disk_format, container_format, min_disk, min_ram, status DEFAULT 'active'",
        "image_properties": "image_id, name, value",
        "image_locations": "image_id, value",
    },
}


def _substring_index(text, separator, count):
    parts = text.split(separator)
    return separator.join(parts[:count] if count > 0 else parts[count:])


def _databases():
    connection = sqlite3.connect(":memory:", check_same_thread=False)
    connection.create_function("SUBSTRING_INDEX", 3, _substring_index)
    connection.create_function("JSON_VALUE", 2, lambda text, path: text and json.loads(text)[path[2:]])
    for name, tables in _TABLES.items():
        connection.execute(f"ATTACH ':memory:' AS {name}")
        for table, columns in tables.items():
            connection.execute(f"CREATE TABLE {name}.{table} ({columns}, deleted DEFAULT 0)")
    return connection


class _Objects:
    """`backup_stores.Bucket`."""

    def __init__(self, objects, settings):
        self._objects = objects
        self._prefix = settings["s3"]["prefix"]

    def sizes(self):
        return {name.removeprefix(self._prefix): 0 for name in [*self._objects] if name.startswith(self._prefix)}

    known_sizes = sizes

    def place(self, name):
        return self._prefix + name

    def touch(self, name):
        self._objects[self._prefix + name] = b""

    def put(self, name, file):
        file.seek(0)
        self._objects[self._prefix + name] = file.read()

    def read(self, name):
        yield self._objects[self._prefix + name]

    def delete(self, name):
        del self._objects[self._prefix + name]


class Site:
    """`on_event` is called with the kind of each operation at which a fault can be injected."""

    def __init__(self, monkeypatch, folder, **settings):
        self.now = 1_800_000_000.0
        self.on_event = lambda kind: None
        self.sql = _databases()
        self.mutex = threading.RLock()
        self.ceph = model_rbd.Cluster(self._event)
        self.gateway = model_rgw.Gateway(self._event)
        self.store = {}
        self.repositories = defaultdict(dict)
        """Folder -> restic snapshot -> file -> data. None stands for damaged data."""
        self.restic_starts = []
        self.silent_hosts = set()
        self._numbers = itertools.count(1)
        self._written = {}
        s3 = dict.fromkeys(("endpoint", "bucket", "prefix", "authority", "access_key", "secret_key", "region"), "")
        self.settings = {
            "cloud": "c",
            "s3": s3,
            "password": "",
            "keep": 2,
            "streams": 1,
            "upload_megabits": None,
            "hour": 3,
            "ceph": {"user": "", "keyring": ""},
            "projects": None,
            "verify_days": 3,
            "workers": [],
            "cells": {},
            "databases": [*_TABLES],
            "pools": ["images", "vms", "volumes", "backups"],
            "backends": {"ceph": "volumes"},
            "gateway": {"url": "", "authority": ""},
            **settings,
        }
        for name in _TABLES:
            self.insert("information_schema.schemata", schema_name=name)
        for key in PROJECTS:
            self.insert("keystone.project", id=key, name=f"project {key[0]}")
        self._patch(monkeypatch, folder)

    def _patch(self, monkeypatch, folder):
        def client(*_, aws_secret_access_key, **__):
            return model_rgw.Client(self.gateway, aws_secret_access_key)

        modules = {
            "rados": model_rbd.rados(lambda: self.ceph),
            "rbd": model_rbd.RBD,
            "boto3.session": SimpleNamespace(Session=lambda: SimpleNamespace(client=client)),
            "boto3.exceptions": SimpleNamespace(Boto3Error=model_rbd.Error),
            "boto3.s3.transfer": SimpleNamespace(TransferConfig=dict),
        }
        for name, module in modules.items():
            monkeypatch.setitem(sys.modules, name, module)
        clock = SimpleNamespace(monotonic=lambda: self.now, sleep=self._sleep)
        for target, name, value in (
            (time, "time", self._time),
            (offsite_instant, "time", clock),
            (Ceph, "export_diff", lambda _, *words: self.ceph.export_diff(*words)),
            (Ceph, "import_diff", lambda _, *words: self.ceph.import_diff(*words)),
            (Gateway, "admin", lambda _, *words: self.gateway.admin(*words)),
            (Restic, "run", lambda restic, *words, **more: self._restic(_folder_of(restic), *words, **more)),
            (Restic, "dump", lambda restic, *words: self._dump(_folder_of(restic), *words)),
            (offsite_points, "Bucket", lambda settings: _Objects(self.store, settings)),
            (offsite_points, "_PREPARED", folder / "prepared"),
            (offsite_points, "_LAST_REPORT", folder / "report"),
            (offsite_bucket_restore, "HOME", folder),
            (offsite_catalog, "rows", self._rows),
            (offsite_guests, "_monitor", self._qemu),
            (offsite_backup, "await_database", lambda _: None),
            (offsite_backup, "archive_databases", self._archive),
        ):
            monkeypatch.setattr(target, name, value)

    def _event(self, kind):
        with self.mutex:
            self.on_event(kind)

    def _time(self):
        self.now += 0.001
        return self.now

    def _sleep(self, seconds):
        """The compute hosts poll meanwhile."""
        self.now += 30 * seconds
        for host in {"g1", "g2"} - self.silent_hosts:
            offsite_guests.answer(Ceph(self.settings), self.ceph.open_ioctx("vms"), host)

    def _qemu(self, guest, command, actions=()):
        disks = {name: disk for pool in self.ceph.images.values() for name, disk in pool.items() if disk.watched}
        if command == "query-block":
            return [{"inserted": {"node-name": it, "ro": False, "file": f'json:{{"image": "{it}"}}'}} for it in disks]
        for each in actions:
            disks[each["data"]["device"]].snap(each["data"]["name"])
        return {}

    def _rows(self, columns, source, server=()):
        self._event("query")
        with self.mutex:
            return [json.loads(row) for (row,) in self.sql.execute(f"SELECT json_array({columns}) FROM {source}")]

    def _archive(self, settings, points):
        self.now += 60
        name = f"c-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime(self.now))}-c1.tar.age"
        self.store[f"points/{name}"] = b""
        return {"name": name, "time": int(self.now), "bytes": 0}, True

    def _printed(self, program, *words):
        if program == "cat":
            return Path(words[0]).read_bytes()
        output = io.BytesIO()
        if words[0] == "export-diff":
            offsite_images.export_diff(Ceph(self.settings), json.loads(words[1]), output)
        else:
            offsite_objects.export(Path(words[1]), output)
        return output.getvalue()

    def _restic(self, repository, verb, *words, folder=None):
        self.restic_starts.append(verb)
        snapshots = self.repositories[repository]
        flags = dict(word[2:].partition("=")[::2] for word in words if word.startswith("--"))
        named = [word for word in words if word in snapshots]
        if verb == "init":
            self.store[f"{repository}/config"] = b""
        assert f"{repository}/config" in self.store
        if verb == "snapshots":
            return json.dumps([{"id": it, "summary": {"total_bytes_processed": self._written[it]}} for it in snapshots])
        if verb == "find":
            listed = {
                key: [{"path": f"/{it}", "size": self._written[key, it]} for it in own]
                for key, own in snapshots.items()
            }
            return json.dumps([{"snapshot": key, "matches": matches} for key, matches in listed.items()])
        if verb == "backup":
            self._event("upload")
            if folder:
                files = {each.name: each.read_bytes() for each in sorted(Path(folder).iterdir())}
            else:
                files = {flags["stdin-filename"]: self._printed(*words[words.index("--") + 1 :])}
            key = f"s{next(self._numbers)}"
            snapshots[key] = files
            self._written |= {(key, name): len(data) for name, data in files.items()}
            size = self._written[key] = sum(map(len, files.values()))
            return json.dumps({"snapshot_id": key, "total_bytes_processed": size, "data_added_packed": size})
        if verb == "forget":
            self._event("forget")
            for key in named:
                del snapshots[key]
        if verb == "rewrite":
            excluded = Path(flags["exclude-file"]).read_text().splitlines()
            for key in named:
                snapshots[key] = {name: data for name, data in snapshots[key].items() if f"/{name}" not in excluded}
        return ""

    @contextlib.contextmanager
    def _dump(self, repository, snapshot, path, subject):
        self.restic_starts.append("dump")
        files = self.repositories[repository][snapshot]
        wanted = files if path == "/" else {path: files[path[1:]]}
        intact = dict(itertools.takewhile(lambda each: each[1] is not None, wanted.items()))
        output = io.BytesIO(b"".join(intact.values()) if path != "/" else b"")
        if path == "/":
            with tarfile.open(fileobj=output, mode="w") as tar:
                for name, data in intact.items():
                    member = tarfile.TarInfo(name)
                    member.size = len(data)
                    tar.addfile(member, io.BytesIO(data))
            output.seek(0)
        try:
            yield output
        finally:
            if intact != wanted:
                raise OffsiteError(f"{subject} is damaged")

    def pieces(self):
        return [name for own in self.repositories.values() for files in own.values() for name in files]

    def damage(self, part):
        """The pieces with that in their name."""
        for files in (files for own in self.repositories.values() for files in own.values()):
            files |= {name: None for name in files if part in name}

    def insert(self, table, **row):
        with self.mutex:
            self.sql.execute(
                f"INSERT INTO {table} ({', '.join(row)}) VALUES ({', '.join('?' * len(row))})", [*row.values()]
            )

    def delete(self, table, key, column="id"):
        with self.mutex:
            self.sql.execute(f"UPDATE {table} SET deleted = 1 WHERE {column} = ?", [key])

    def new_id(self):
        return str(uuid.UUID(int=next(self._numbers)))

    def volume(self, data, project=PROJECTS[0], **row):
        key = self.new_id()
        self.insert("cinder.volumes", id=key, project_id=project, **row)
        self.ceph.images["volumes"][f"volume-{key}"] = model_rbd.Disk(data)
        return key

    def guest(self, data, volumes=(), host="g1"):
        key = self.new_id()
        self.insert("nova.instances", uuid=key, project_id=PROJECTS[0], host=host)
        self.ceph.images["vms"][f"{key}_disk"] = model_rbd.Disk(data, watched=True)
        for volume in volumes:
            self.insert("nova.block_device_mapping", instance_uuid=key, volume_id=volume, destination_type="volume")
            self.ceph.images["volumes"][f"volume-{volume}"].watched = True
        return key

    def bucket(self, name, project=PROJECTS[0], **objects):
        self.gateway.user(project)["user_quota"]["max_size"] = 10**6
        return self.gateway.buckets.setdefault((project, name), model_rgw.Bucket(objects))

    def back_up(self, days=1, nightly=False):
        self.now += days * DAY
        return offsite_backup.take(self.settings, nightly)

    def points(self):
        return Store(self.settings).points

    def manifest(self, point):
        return Store(self.settings).manifest(point)

    def restore(self, point, *, gateway=None, **request):
        """Onto an empty Ceph: (that Ceph, its gateway, the results)."""
        own = (self.ceph, self.gateway, self.on_event)
        self.on_event = lambda kind: None
        self.ceph = model_rbd.Cluster(self._event)
        self.gateway = gateway or model_rgw.Gateway(self._event)
        try:
            restore = Restore(self.settings, {"point": point, "whole": True, **request})
            return self.ceph, self.gateway, restore.import_images() | restore.import_buckets()
        finally:
            self.ceph, self.gateway, self.on_event = own


def _folder_of(restic):
    return restic._environment["RESTIC_REPOSITORY"].rpartition("/")[2]
