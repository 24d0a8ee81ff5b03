"""A file whose secret is being removed does not show it in the diff."""

from __future__ import annotations

from fournines.deploy.agent.files import diff_file
from fournines.deploy.agent.machine import Machine
from fournines.model.resources import File


def test_the_old_content_of_a_file_that_becomes_world_readable_is_hidden(tmp_path):
    path = tmp_path / "a.conf"
    path.write_text("password = hunter2\n")
    wanted = File(path="/a.conf", content="").as_data()
    shown = []
    for mode in (0o644, 0o640):
        path.chmod(mode)
        ((_, diff),) = diff_file(Machine(str(tmp_path)), wanted)
        shown.append("hunter2" in diff)
    assert shown == [True, False]
