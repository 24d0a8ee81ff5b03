"""Off-site backups. The store's format is in docs/recover/offsite-format.md.

For operators:

    take                    back up now, and print a summary as JSON
    list                    print the recovery points as JSON, oldest first
    manifest POINT          print what a recovery point has; --last-good puts its older copies among its items
    restic [N] ARGUMENTS    run restic on repository N, or on each in turn
    release                 remove the job's RBD snapshots, before the service leaves the cloud file

For `nines` and systemd; the restoring verbs read a JSON request:

    nightly                 `take`, unless there is a recovery point from since the scheduled hour
    work                    run the queue's tasks, on a storage host
    prepare                 create the first repository, or check that the password opens it
    prepared URL            exit 0 after a `prepare` of that store
    facts                   print the service's facts
    tests                   print each item's last test restore
    hold POINT SCOPE | unhold POINT [SCOPE]
    check | import-images | import-buckets | fill | upload
    export-diff | export-objects    print one piece, for restic
"""

import json
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from fournines.services.backup.onhost.database_backup import TerminatedError, terminate
from fournines.services.offsite.onhost import (
    offsite_backup,
    offsite_images,
    offsite_objects,
    offsite_restore,
    offsite_tasks,
)
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_restic import OffsiteError, Restic
from fournines.services.offsite.onhost.offsite_run import TESTS
from fournines.services.offsite.onhost.offsite_store import Store

CONFIG = Path(os.environ.get("FOURNINES_OFFSITE", "/etc/fournines/offsite.json"))


def _restic(settings: "dict[str, Any]", *words: str) -> None:
    if words and words[0].isdigit():
        sys.exit(Restic(settings, int(words[0])).interactive(*words[1:]))
    numbers = Store(settings).points.repositories()
    status = 0
    for number in numbers:
        if len(numbers) > 1:
            print(f"repository {number}:", file=sys.stderr, flush=True)
        status = Restic(settings, number).interactive(*words) or status
    sys.exit(status)


def _export_diff(settings: "dict[str, Any]", request: str) -> None:
    with Ceph(settings) as ceph:
        offsite_images.export_diff(ceph, json.loads(request), sys.stdout.buffer)


def main(verb: str = "", *words: str) -> None:
    os.umask(0o077)
    settings = json.loads(CONFIG.read_text())
    store = Store(settings)
    points = store.points

    def restoring(method: "Callable[[offsite_restore.Restore], object]") -> "Callable[[], object]":
        return lambda: method(offsite_restore.Restore(settings, json.load(sys.stdin)))

    verbs: dict[str, Callable[[], object]] = {
        "take": lambda: offsite_backup.take(settings, nightly=False),
        "nightly": lambda: offsite_backup.take(settings, nightly=True),
        "work": lambda: offsite_tasks.work(settings),
        "release": lambda: offsite_backup.release(settings),
        "prepare": lambda: offsite_backup.prepare(settings),
        "prepared": lambda: sys.exit(not points.prepared(*words)),
        "facts": points.facts,
        "list": points.all,
        "hold": lambda: points.hold(*words),
        "unhold": lambda: points.release(*words),
        "manifest": lambda: offsite_restore.manifest(store, words[0], last_good="--last-good" in words),
        "tests": lambda: store.document(TESTS).get("items", {}),
        "restic": lambda: _restic(settings, *words),
        "check": restoring(offsite_restore.Restore.check),
        "import-images": restoring(offsite_restore.Restore.import_images),
        "import-buckets": restoring(offsite_restore.Restore.import_buckets),
        "fill": restoring(offsite_restore.Restore.fill),
        "upload": restoring(offsite_restore.Restore.upload),
        "export-diff": lambda: _export_diff(settings, words[0]),
        "export-objects": lambda: offsite_objects.export(Path(words[0]), sys.stdout.buffer),
    }
    if verb not in verbs or (verb == "manifest" and not words):
        sys.exit("usage: fournines-offsite take | list | manifest POINT | restic [N] ARGUMENTS | release")
    signal.signal(signal.SIGTERM, terminate)
    if (result := verbs[verb]()) is not None:
        print(json.dumps(result))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except (OSError, OffsiteError, TerminatedError) as error:
        sys.exit(str(error))
