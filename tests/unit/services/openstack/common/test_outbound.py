"""An address that a customer chose is not one of the cloud's own. Only servers on loopback are contacted."""

import json
import socket
import sys
import threading
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

import pytest
import requests
from edited_cloud import edited

from fournines.model.resources import File
from fournines.model.site import Bmc
from fournines.services import catalogue
from fournines.services.openstack.common.onhost import outbound_guard
from fournines.services.openstack.common.onhost.outbound_guard import guard, is_local
from fournines.services.openstack.common.onhost.outbound_rule import may_connect
from fournines.services.openstack.heat import template_rules
from fournines.services.openstack.horizon.onhost import horizon_templates
from fournines.services.openstack.patches.onhost import designate_transfers, heat_urls
from fournines.services.openstack.patches.onhost.glance_import import DOWNLOADS

OPTION = "services.heat.template_networks"
PUBLIC = "192.0.0.9"
"""A public address by IANA's registry. Rules are only evaluated for it."""
EXTRA = "192.168.7.0/24"
FILES = [
    ("heat", heat_urls.TEMPLATES),
    ("heat", heat_urls.REMOTE_CLOUDS),
    ("horizon", horizon_templates.RULES),
    ("aodh", "/etc/aodh/fournines-outbound.json"),
]


@pytest.fixture(scope="module")
def serving():
    return edited(
        "services.ceilometer={}",
        f"services.heat={{template_networks: [{EXTRA}]}}",
        f"services.aodh={{webhook_networks: [{EXTRA}]}}",
    )


def decision(cloud, vault, service, path):
    found = catalogue()[service].resources(cloud, cloud.services[service].hosts[0], vault)
    settings = json.loads(next(each.content for each in found if isinstance(each, File) and each.path == path))
    return lambda address, port: may_connect(address, port, [*settings["allowed"], *settings["rules"]])


@pytest.mark.parametrize(
    "address",
    [
        *("127.0.0.1", "127.9.9.9", "0.0.0.0", "169.254.0.1", "10.0.0.1", "100.64.0.1", "224.0.0.1"),
        *("::1", "::", "fe80::1%eth0", "fd00::1", "fec0::1", "ff02::1"),
        *("::ffff:127.0.0.1", "::127.0.0.1", "64:ff9b::10.0.0.1", "2002:a00:1::"),
    ],
)
def test_without_a_rule_only_public_addresses_pass(address):
    assert not may_connect(address, 80, [])


@pytest.mark.parametrize("address", [PUBLIC, f"::ffff:{PUBLIC}", f"64:ff9b::{PUBLIC}"])
def test_a_rule_closes_a_public_address_in_every_form(address):
    assert may_connect(address, 80, [])
    assert not may_connect(address, 80, [(PUBLIC, 0, False)])


@pytest.mark.parametrize(("service", "path"), FILES)
def test_the_cloud_is_closed_and_the_outside_open(serving, vault, service, path):
    allows = decision(serving, vault, service, path)
    own = [str(each) for host in serving.hosts for each in host.addresses.values()]
    assert [each for each in (*own, serving.vip, "127.0.0.1", "192.168.8.1") if allows(each, 9090)] == []
    assert allows(PUBLIC, 443)
    assert allows("192.168.7.1", 80)
    assert allows(str(serving.floating_network.cidr[200]), 80)


@pytest.mark.parametrize(
    ("file", "endpoints"),
    list(zip(FILES, [{"radosgw"}, {"keystone", "heat", "heat-cfn"}, {"radosgw"}, {"heat", "heat-cfn"}], strict=True)),
)
def test_only_the_endpoints_that_it_needs_stay_open(serving, vault, file, endpoints):
    allows = decision(serving, vault, *file)
    assert {name for name, each in serving.endpoints.items() if allows(serving.vip, each.vip_port)} == endpoints


def test_web_download_is_closed_too(vault):
    cloud = edited(f"services.glance={{import_methods: [web-download], download_networks: [{EXTRA}]}}")
    allows = decision(cloud, vault, "glance", DOWNLOADS)
    assert [each for each in (cloud.vip, cloud.hosts[0].management, PUBLIC, "192.168.7.1") if allows(each, 80)] == [
        PUBLIC,
        "192.168.7.1",
    ]


def test_a_bmc_with_a_public_address_is_closed(serving, vault):
    first, second = serving.hosts[:2]
    cloud = serving.with_hosts(
        [
            replace(first, bmc=Bmc(PUBLIC, 443, "", "root", None)),
            replace(second, bmc=Bmc("bmc.example", 443, "", "root", None)),
        ]
    )
    assert not decision(cloud, vault, *FILES[0])(PUBLIC, 443)
    assert json.loads(template_rules(cloud, "/rules").content)["names"] == ["bmc.example"]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.asked.append(self.path)
        target = self.path.partition("?to=")[2]
        self.send_response(302 if target else 200)
        self.send_header("Location", target)
        self.end_headers()
        self.wfile.write(b"template")

    def log_message(self, *_):
        pass


@pytest.fixture
def site(tmp_path, monkeypatch):
    """Two servers on loopback, of which the rules open one."""
    servers = [ThreadingHTTPServer(("127.0.0.1", 0), Handler) for _ in range(2)]
    for server in servers:
        server.asked = []
        server.url = f"http://127.0.0.1:{server.server_port}/"
        threading.Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
    settings = {"option": OPTION, "allowed": [("127.0.0.1", servers[0].server_port, True)], "rules": [], "names": []}
    rules = tmp_path / "rules.json"
    rules.write_text(json.dumps(settings))
    monkeypatch.setenv("no_proxy", "*")
    for module, name in ((heat_urls, "TEMPLATES"), (heat_urls, "REMOTE_CLOUDS"), (horizon_templates, "RULES")):
        monkeypatch.setattr(module, name, str(rules))
    yield SimpleNamespace(open=servers[0], closed=servers[1], rules=rules, settings=settings)
    for server in servers:
        server.shutdown()
        server.server_close()


def get(url):
    return requests.get(url, timeout=5).content


@pytest.fixture(params=["template", "remote login", "remote request", "panel"])
def fetch(request, site, monkeypatch):
    """Each patch, around a stand-in for the upstream code."""
    urlfetch = SimpleNamespace(get=get)
    plugins = SimpleNamespace(get_keystone_plugin_loader=lambda auth, session: get(auth))
    panel = SimpleNamespace()
    modules = {
        "heat.common.urlfetch": urlfetch,
        "heat.common.auth_plugin": plugins,
        "heat_dashboard.api.heat": panel,
        "heatclient.common.utils": SimpleNamespace(),
    }
    for name, module in modules.items():
        monkeypatch.setitem(sys.modules, name, module)
    heat_urls.guard_templates()
    heat_urls.guard_remote_clouds()
    horizon_templates.guard_heat_panel()

    def remote_request(url):
        with requests.Session() as session:
            plugins.get_keystone_plugin_loader(site.open.url, SimpleNamespace(session=session))
            return session.get(url, timeout=5).content

    return {
        "template": urlfetch.get,
        "remote login": lambda url: plugins.get_keystone_plugin_loader(
            url, SimpleNamespace(session=requests.Session())
        ),
        "remote request": remote_request,
        "panel": lambda url: panel.request.urlopen(url).read(),
    }[request.param]


def test_a_closed_server_gets_no_request_by_any_route(site, fetch):
    assert fetch(f"{site.open.url}?to=/moved") == b"template"
    port = site.closed.server_port
    by_other_names = [f"http://{host}:{port}/" for host in ("localhost", "2130706433")]
    for url in (site.closed.url, f"{site.open.url}?to={site.closed.url}", *by_other_names):
        with pytest.raises(PermissionError, match=OPTION):
            fetch(url)
    assert site.closed.asked == []
    assert get(site.closed.url) == b"template", "the daemon's own connections are free"


def test_no_zone_is_transferred_from_a_closed_server(site, monkeypatch):
    dnsutils = SimpleNamespace(do_axfr=get, exceptions=SimpleNamespace(XFRFailure=LookupError))
    monkeypatch.setitem(sys.modules, "designate.dnsutils", dnsutils)
    monkeypatch.setattr(designate_transfers, "PRIMARIES", site.rules)
    designate_transfers.guard_transfers()
    assert dnsutils.do_axfr(site.open.url) == b"template"
    with pytest.raises(LookupError, match="internal"):
        dnsutils.do_axfr(site.closed.url)
    assert site.closed.asked == []


def test_other_threads_are_free_meanwhile(site):
    with guard(site.rules):
        thread = threading.Thread(target=get, args=(site.closed.url,))
        thread.start()
        thread.join()
    assert site.closed.asked == ["/"]


def test_a_socket_that_is_given_a_name_is_refused(site):
    with pytest.raises(PermissionError), guard(site.rules), socket.socket() as bare:
        bare.connect(("localhost", site.open.server_port))


@pytest.mark.parametrize(("local", "names"), [(True, []), (False, ["localhost"])])
def test_the_hosts_own_addresses_and_named_bmcs_are_closed_inside_an_open_network(site, monkeypatch, local, names):
    assert is_local("127.0.0.1")
    monkeypatch.setattr(outbound_guard, "is_local", lambda address: local)
    site.rules.write_text(json.dumps({**site.settings, "rules": [("127.0.0.0/8", 0, True)], "names": names}))
    with pytest.raises(PermissionError), guard(site.rules):
        get(site.closed.url)
    assert site.closed.asked == []


def test_the_panel_reads_no_file_and_nothing_endless(site, monkeypatch):
    with pytest.raises(ValueError, match="http"):
        horizon_templates.fetch(site.rules.as_uri())
    with pytest.raises(OSError, match="not allowed"):
        horizon_templates.fetch(f"{site.open.url}?to={site.rules.as_uri()}")
    monkeypatch.setattr(horizon_templates, "MAX_BYTES", 4)
    with pytest.raises(ValueError, match="larger"):
        horizon_templates.fetch(site.open.url)
