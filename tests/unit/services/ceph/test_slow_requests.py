from fournines.services.ceph.onhost import ceph_osd_facts


def test_a_wrapped_age_is_not_a_slow_request(monkeypatch):
    client = {"client_info": {"client": "client.1", "client_addr": "v2:10.0.0.1:0/1"}}
    ops = [{"age": age, "description": "write", "type_data": client} for age in (0.1, 7, 4294967295.9999)]
    monkeypatch.setattr(ceph_osd_facts, "admin_socket", lambda *_: {"ops": ops})
    assert [each["seconds"] for each in ceph_osd_facts.slow_requests("socket")] == [7]
