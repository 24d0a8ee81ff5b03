import pytest
from fake_rest import FakeRest, cloud_file

from fournines.clients.tempest import config, ledger
from fournines.clients.tempest.api import Api
from fournines.clients.tempest.cleanup import clean
from fournines.clients.tempest.selection import SelectionError, area, select
from fournines.events import silent

TOKEN = "tempest.api.identity.v3.test_tokens.Tokens.test_create"
ZONE = "designate_tempest_plugin.tests.api.v2.test_zones.ZonesTest.test_delete_zone"
TRAFFIC = "octavia_tempest_plugin.tests.scenario.v2.test_traffic_ops.TrafficOperationsScenarioTest"
HTTP, TCP = f"{TRAFFIC}.test_basic_http_traffic", f"{TRAFFIC}.test_source_ip_port_tcp_traffic"


@pytest.fixture
def listing(tmp_path):
    (tmp_path / "tests.txt").write_text(f"{ZONE}[smoke]\n{HTTP}[slow,smoke]\n{TCP}[id-1]\n{TOKEN}[smoke]")
    return tmp_path / "tests.txt"


@pytest.mark.parametrize(
    ("service", "areas", "excluded"),
    [("nova", {}, []), ("designate", {ZONE: "dns"}, []), ("octavia", {TCP: "load balancer"}, [HTTP])],
)
def test_smoke_has_the_plugins_of_the_clouds_services(listing, service, areas, excluded):
    found = select("smoke", listing, [service])
    assert ({each: area(each) for each in found.ids}, list(found.excluded)) == ({**areas, TOKEN: "identity"}, excluded)


def test_a_selection_for_an_absent_service_names_it(listing):
    with pytest.raises(SelectionError, match="designate"):
        select("test_delete_zone", listing, ["octavia"])


def test_the_cleanup_deletes_only_the_runs_zones_tlds_and_balancers(tmp_path):
    cloud, run = cloud_file("ovn"), ledger.create(tmp_path)
    rest = FakeRest(cloud)

    def populate(project, suffix):
        rest.add("designate /tlds", name=f"rand-1.{suffix}")
        rest.add("designate /zones", project_id=project)
        rest.add("octavia /lbaas/loadbalancers", project_id=project)

    populate("customer", "test")
    before = rest.contents()
    run.add_project("ours")
    populate("ours", config.plugin_sections(cloud, run.prefix)["dns"]["tld_suffix"])
    assert clean(Api(cloud, rest), run, silent, patience=0.2) == []
    assert rest.contents() == before
