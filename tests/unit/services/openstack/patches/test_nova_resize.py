"""nova-compute with the snapshot or the folder of an earlier resize."""

import shutil
from types import SimpleNamespace

import pytest

from fournines.services.openstack.patches.onhost import nova_resize
from fournines.services.openstack.patches.onhost.nova_resize import SNAPSHOT, remove_leftover_snapshots


class Driver:
    """Nova's libvirt driver, its image backend, and one root disk."""

    SUPPORTS_CLONE = True

    def __init__(self):
        self.image_backend = SimpleNamespace(backend=lambda: self, by_name=lambda *_: self)
        self.data = "new"
        self.snapshots = {SNAPSHOT: "old"}
        remove_leftover_snapshots(self)

    def exists(self):
        return True

    def remove_snap(self, name, ignore_errors=False):
        self.snapshots.pop(name, None)

    def migrate_disk_and_power_off(self, context, instance, dest):
        return dest

    def finish_revert_migration(self, context, instance):
        self.data = self.snapshots.pop(SNAPSHOT)


def guest(task):
    return SimpleNamespace(task_state=task)


def test_a_resize_begins_without_it():
    driver = Driver()
    assert driver.migrate_disk_and_power_off(None, guest("resize_migrating"), "g2") == "g2"
    assert driver.snapshots == {}


def test_a_restart_during_a_resize_does_not_roll_the_disk_back():
    driver = Driver()
    # As after any such restart. Nova logs it, and clears the task.
    with pytest.raises(KeyError):
        driver.finish_revert_migration(None, guest("resize_migrating"))
    assert driver.data == "new"


def test_nor_does_it_if_the_removal_fails():
    def fail(*_, **__):
        raise TimeoutError

    driver = Driver()
    driver.remove_snap = fail
    with pytest.raises(TimeoutError):
        driver.finish_revert_migration(None, guest("resize_migrating"))
    assert driver.data == "new"


def test_an_owner_can_still_revert():
    driver = Driver()
    driver.finish_revert_migration(None, guest("resize_reverting"))
    assert driver.data == "old"


@pytest.mark.parametrize("change", [{"SUPPORTS_CLONE": False}, {"exists": lambda: False}])
def test_a_guest_without_a_disk_in_the_pool_is_left_alone(change):
    driver = Driver()
    vars(driver).update(change)
    driver.migrate_disk_and_power_off(None, guest("resize_migrating"), "g2")
    assert SNAPSHOT in driver.snapshots


@pytest.mark.parametrize(
    ("task", "before", "after"),
    [
        ("resize_prep", ["a", "a_resize"], ["a"]),
        ("resize_prep", ["a_resize"], ["a_resize"]),
        (None, ["a", "a_resize"], ["a", "a_resize"]),
    ],
)
def test_an_old_folder_goes_before_the_task_changes_unless_it_is_needed(tmp_path, monkeypatch, task, before, after):
    for name in before:
        (tmp_path / name).mkdir()
    utils = SimpleNamespace(get_instance_path=lambda instance: str(tmp_path / instance.uuid))
    monkeypatch.setattr(nova_resize, "import_module", lambda _: utils)
    manager = SimpleNamespace(
        driver=SimpleNamespace(_cleanup_failed_instance_base=shutil.rmtree),
        _resize_instance=lambda *_: sorted(each.name for each in tmp_path.iterdir()),
    )
    nova_resize.remove_leftover_folders(manager, lambda *_: guest(task))
    assert manager._resize_instance(None, SimpleNamespace(uuid="a")) == after
