"""Off-site backups. The store's format is in docs/recover/offsite.md.

For operators:

    take                 back up now, and print a summary as JSON
    list                 print the recovery points as JSON, oldest first
    manifest POINT       print what a recovery point has
    restic ARGUMENTS     run restic on the repository
    release              remove the job's RBD snapshots, before the service leaves the cloud file

For `nines` and the timer; the restoring verbs read a JSON request:

    nightly              `take`, unless there is a recovery point from since the scheduled hour
    prepare              create the repository, or check that the password opens it
    prepared URL         exit 0 after a `prepare` of that store
    facts                print the service's facts
    check | import-images | import-buckets | fill | upload
    export-diff | export-objects    print one piece, for restic
"""

import json
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path

from fournines.services.backup.onhost.database_backup import TerminatedError, terminate
from fournines.services.offsite.onhost import offsite_backup, offsite_images, offsite_objects, offsite_restore
from fournines.services.offsite.onhost.offsite_points import Points
from fournines.services.offsite.onhost.offsite_repository import OffsiteError, Repository

CONFIG = Path("/etc/fournines/offsite.json")


def main(verb: str = "", *words: str) -> None:
    os.umask(0o077)
    settings = json.loads(CONFIG.read_text())
    repository, points = Repository(settings), Points(settings)

    def restoring(method: "Callable[[offsite_restore.Restore], object]") -> "Callable[[], object]":
        return lambda: method(offsite_restore.Restore(settings, json.load(sys.stdin)))

    verbs: dict[str, Callable[[], object]] = {
        "take": lambda: offsite_backup.take(settings, nightly=False),
        "nightly": lambda: offsite_backup.take(settings, nightly=True),
        "release": lambda: offsite_backup.release(settings),
        "prepare": lambda: offsite_backup.prepare(settings),
        "prepared": lambda: sys.exit(not points.prepared(*words)),
        "facts": points.facts,
        "list": points.all,
        "manifest": lambda: repository.manifest(words[0]),
        "restic": lambda: repository.interactive(*words),
        "check": restoring(offsite_restore.Restore.check),
        "import-images": restoring(offsite_restore.Restore.import_images),
        "import-buckets": restoring(offsite_restore.Restore.import_buckets),
        "fill": restoring(offsite_restore.Restore.fill),
        "upload": restoring(offsite_restore.Restore.upload),
        "export-diff": lambda: offsite_images.export_diff(settings, json.loads(words[0])),
        "export-objects": lambda: offsite_objects.export(Path(words[0])),
    }
    if verb not in verbs or (verb == "manifest" and not words):
        sys.exit("usage: fournines-offsite take | list | manifest POINT | restic ARGUMENTS | release")
    signal.signal(signal.SIGTERM, terminate)
    if (result := verbs[verb]()) is not None:
        print(json.dumps(result))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except (OSError, OffsiteError, TerminatedError) as error:
        sys.exit(str(error))
