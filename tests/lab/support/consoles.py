"""A guest's console, as a browser reaches it."""

import socket
import ssl
import struct
from urllib.parse import parse_qs, urlsplit


def desktop_name(lab, sdk, server):
    """Completes RFB's handshake through the console proxy. Only the guest's own VNC server knows the name."""
    url = urlsplit(sdk.compute.create_server_remote_console(server, type="novnc", protocol="vnc").url)
    lines = [f"GET /{parse_qs(url.query)['path'][0]} HTTP/1.1", f"Host: {url.netloc}", "Connection: Upgrade"]
    lines += ["Upgrade: websocket", "Sec-WebSocket-Version: 13", f"Sec-WebSocket-Key: {'A' * 22}==", "", ""]
    tls = ssl.create_default_context(cafile=lab.state.vault().ca_file)
    link = tls.wrap_socket(socket.create_connection((url.hostname, url.port), 60), server_hostname=url.hostname)
    with link, link.makefile("rb") as received:
        link.sendall("\r\n".join(lines).encode())
        assert b" 101 " in received.readline()
        while received.readline().strip():
            pass
        pending = bytearray()

        def read(size):
            while len(pending) < size:
                kind, length = received.read(2)
                frame = received.read(length)
                assert kind == 0x82, frame
                pending.extend(frame)
            return bytes(pending.pop(0) for _ in range(size))

        def send(data):
            link.sendall(bytes([0x82, 0x80 | len(data), 0, 0, 0, 0]) + data)

        send(read(12))
        assert read(2) == b"\x01\x01", "no authentication"
        send(b"\x01")
        assert read(4) == bytes(4)
        send(b"\x01")
        return read(*struct.unpack("!20xI", read(24))).decode()
