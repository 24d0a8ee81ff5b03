"""Lists while a cell is down, and who gets a TPM."""

import sys
from types import SimpleNamespace

import pytest

from fournines.services.openstack.patches.onhost.nova_lists import ignore_unrelated_cells
from fournines.services.openstack.patches.onhost.nova_tpm import require_tpm_flavors

CELLS = {"g1": "alive", "g3": "dead", "near": "alive", "far": "dead"}
"""Of hosts and guests."""


class NovaError(Exception):
    pass


class UnmappedError(Exception):
    pass


def mapping(context, name):
    if name not in CELLS:
        raise UnmappedError
    return SimpleNamespace(cell_mapping=SimpleNamespace(uuid=CELLS[name]))


@pytest.fixture(autouse=True)
def nova(monkeypatch):
    def in_cell(context, cell, project, limit):
        return ["far"] if project in (None, "spread") else []

    modules = {
        "nova.exception": SimpleNamespace(
            NovaException=NovaError,
            Forbidden=NovaError,
            HostMappingNotFound=UnmappedError,
            InstanceMappingNotFound=UnmappedError,
        ),
        "nova.conf": SimpleNamespace(
            CONF=SimpleNamespace(api=SimpleNamespace(list_records_by_skipping_down_cells=False))
        ),
        "nova.objects": SimpleNamespace(
            HostMapping=SimpleNamespace(get_by_host=mapping),
            InstanceMapping=SimpleNamespace(get_by_instance_uuid=mapping),
            InstanceMappingList=SimpleNamespace(get_not_deleted_by_cell_and_project=in_cell),
        ),
    }
    for name, module in modules.items():
        monkeypatch.setitem(sys.modules, name, module)


def listed(kind, filters, **options):
    def get_records_sorted(self, context, filters, limit, marker, cell_down_support=False):
        if not cell_down_support:
            raise NovaError
        yield "near"

    lister = type(kind, (), {"get_records_sorted": get_records_sorted, "cells_failed": ["dead"], "cells_timed_out": []})
    ignore_unrelated_cells(lister)
    return list(lister().get_records_sorted(None, filters, 50, None, **options))


@pytest.mark.parametrize(
    ("kind", "filters"),
    [
        ("InstanceLister", {"deleted": False, "host": "g1"}),
        ("InstanceLister", {"deleted": False, "project_id": "local"}),
        ("MigrationLister", {"host": "g1"}),
        ("MigrationLister", {"source_compute": "g1"}),
        ("MigrationLister", {"instance_uuid": "near"}),
    ],
)
def test_a_list_that_the_dead_cell_has_no_part_in_is_answered(kind, filters):
    assert listed(kind, filters) == ["near"]


@pytest.mark.parametrize(
    ("kind", "filters"),
    [
        ("InstanceLister", {"deleted": False}),
        ("InstanceLister", {"deleted": False, "host": "g3"}),
        ("InstanceLister", {"deleted": False, "host": "unmapped"}),
        ("InstanceLister", {"deleted": False, "project_id": "spread"}),
        ("InstanceLister", {"changes-since": "today", "project_id": "local"}),
        ("MigrationLister", {"project_id": "local"}),
        ("MigrationLister", {"instance_uuid": "far"}),
    ],
)
def test_a_list_that_might_lack_a_record_fails(kind, filters):
    with pytest.raises(NovaError):
        listed(kind, filters)


def test_a_list_that_shows_the_dead_cells_guests_as_unknown_is_answered():
    assert listed("InstanceLister", {"deleted": False}, cell_down_support=True) == ["near"]


def test_only_a_flavor_offers_a_tpm():
    api = type("Api", (), {"_checks_for_create_and_rebuild": lambda *_: "checked"})
    require_tpm_flavors(api)

    def create(image, **specs):
        return api()._checks_for_create_and_rebuild(None, "id", image, SimpleNamespace(extra_specs=specs))

    windows = {"properties": {"hw_tpm_version": "2.0"}}
    with pytest.raises(NovaError, match="hw:tpm_version"):
        create(windows)
    assert create(windows, **{"hw:tpm_version": "2.0"}) == create({"properties": {}}) == create(None) == "checked"
