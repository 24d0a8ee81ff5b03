"""The forced command of Nova's sshd: runs the client's command only if it is one that Nova's libvirt driver sends."""

import os
import re
import sys

INSTANCES = "/var/lib/nova/instances"
SFTP = "/usr/lib/openssh/sftp-server"
_FILE_COMMAND = re.compile(rf"(touch|rm|rm -rf|mkdir -p) {INSTANCES}(/\w[\w.-]*)+", re.ASCII)


def allowed(command: str) -> "list[str] | None":
    """The arguments to execute, or None. `true` is the health check, and scp uses SFTP."""
    if command.strip() == SFTP:
        return [SFTP, "-P", "symlink,hardlink"]
    return command.split() if command == "true" or _FILE_COMMAND.fullmatch(command) else None


if __name__ == "__main__":
    requested = os.environ.get("SSH_ORIGINAL_COMMAND", "")
    if (argv := allowed(requested)) is None:
        sys.exit(f"nova-ssh: command not allowed: {requested!r}")
    os.execvp(argv[0], argv)  # noqa: S606
