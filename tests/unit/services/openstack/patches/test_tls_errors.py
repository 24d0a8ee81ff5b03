"""OpenSSL's error queue after a failed TLS call. tests/lab/control/test_tls.py has the real failure."""

import ssl
from types import SimpleNamespace

import pytest

from fournines.services.openstack.patches.onhost.tls_errors import _openssl, clear_after_failures

METHODS = ("read", "write", "send", "do_handshake", "unwrap")


def socket_with(method):
    module = SimpleNamespace(SSLSocket=type("SSLSocket", (), dict.fromkeys(METHODS, method)), SSLError=ssl.SSLError)
    clear_after_failures(module)
    return module.SSLSocket()


@pytest.mark.parametrize("name", METHODS)
@pytest.mark.parametrize("error", [BrokenPipeError(32, "Broken pipe"), TimeoutError(110, "Connection timed out")])
def test_a_failed_system_call_is_raised_and_leaves_the_queue_empty(tmp_path, name, error):
    def fail(_):
        _openssl().BIO_new_file(bytes(tmp_path / "missing"), b"r")
        assert _openssl().ERR_peek_error()
        raise error

    with pytest.raises(type(error)) as raised:
        getattr(socket_with(fail), name)()
    assert (raised.value, _openssl().ERR_peek_error()) == (error, 0)


def test_arguments_and_results_pass():
    assert socket_with(lambda _, size, buffer: (size, buffer)).read(7, buffer="b") == (7, "b")
