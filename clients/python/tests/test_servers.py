"""What depends on the server: its peers, its headers, and how it ends a response."""

import os
import signal
import socket
import struct
import subprocess
import sys
import tempfile
from contextlib import closing
from http.client import HTTPResponse
from pathlib import Path

import pytest
from servers import LONG, Server, eventually, free_port, heavy

# The options for a port and for a Unix socket. waitress gets those of the manual.
PROXY = "--trusted-proxy-headers=x-forwarded-for --trusted-proxy"
SERVERS = {
    "uvicorn": ("--no-proxy-headers --port {port}", "--uds {path}"),
    "hypercorn": ("-c {config} -b 127.0.0.1:{port}", "-c {config} -b unix:{path}"),
    "daphne": ("-b 127.0.0.1 -p {port}", "-u {path}"),
    "gunicorn": ("--no-control-socket -b 127.0.0.1:{port}", "--no-control-socket -b unix:{path}"),
    "waitress": (
        f"--listen 127.0.0.1:{{port}} {PROXY} 127.0.0.1",
        f"--unix-socket {{path}} {PROXY} localhost",
    ),
}
CASES = [
    ("uvicorn", "api"),
    ("gunicorn", "shop"),
    *(
        pytest.param(*case.split(), marks=heavy)
        for case in (
            "uvicorn asgi_site,hypercorn api,hypercorn asgi_site,daphne api,daphne asgi_site,"
            "gunicorn wsgi_site,waitress shop,waitress wsgi_site"
        ).split(",")
    ),
]


class Site:
    def __init__(self, processes, name, app, options):
        self.store = processes.server()
        self.log = processes.folder / "log"
        config = processes.folder / "hypercorn.toml"
        config.write_text("h11_pass_raw_headers = true")
        self._folder = tempfile.TemporaryDirectory()  # pytest's may be too long for a socket
        port, path = free_port(), f"{self._folder.name}/s"
        self._address = path if "{path}" in options else ("127.0.0.1", port)
        words = options.format(port=port, path=path, config=config).split()
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-m", name, *words, f"served:{app}"],
                cwd=Path(__file__).parent,
                env=os.environ | {"STORE": self.store.url},
                stderr=log,
                start_new_session=True,
            )
        processes.started.append(Server(self.process, port))

        def serves():
            assert self.process.poll() is None, self.log.read_text()
            return self.status("/nothing") == 404

        eventually(serves)

    def send(self, path, *headers):
        client = socket.socket(socket.AF_UNIX if isinstance(self._address, str) else socket.AF_INET)
        client.settimeout(LONG)
        try:
            client.connect(self._address)
            lines = [f"GET {path} HTTP/1.1", "Host: 127.0.0.1", *headers, "", ""]
            client.sendall("\r\n".join(lines).encode())
        except OSError:
            client.close()
            raise
        return client

    def status(self, path, *headers):
        with self.send(path, *headers) as client, closing(HTTPResponse(client)) as response:
            response.begin()
            return response.status

    def used(self, key):
        return 1_000_000 - self.store.call("CL.CHECK", key, "tokens", 0)[3][0][7]

    def forwarded_statuses(self):
        return [self.status("/", f"X-Forwarded-For: 203.0.113.{i}") for i in (1, 1, 1, 2)]


@pytest.mark.parametrize(("name", "app"), CASES)
def test_over_tcp(processes, name, app):
    site = Site(processes, name, app, SERVERS[name][0])
    assert site.forwarded_statuses() == [200, 200, 429, 200]

    # These connections are reset before the server accepts them, once their address has no tokens.
    assert [site.status("/") for _ in range(2)] == [200, 200]
    os.killpg(site.process.pid, signal.SIGSTOP)
    for _ in range(5):
        with site.send("/") as client:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    os.killpg(site.process.pid, signal.SIGCONT)

    with site.send("/stream") as client, client.makefile("rb") as lines:
        assert any(b"word" in line for line in lines)
        assert site.used("acme") == 2000
    eventually(lambda: site.used("acme") == 50)

    if app == "api":
        upgrade = ["Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Version: 13"]
        upgrade.append("Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==")
        refused = 403 if name == "daphne" else 429
        assert [site.status("/socket", *upgrade) for _ in range(3)] == [101, 101, refused]
    assert site.used("handler") == 5
    assert site.store.call("KEYS", "*unknown*") == []


@heavy
@pytest.mark.parametrize(("name", "app"), CASES)
def test_over_a_unix_socket(processes, name, app):
    site = Site(processes, name, app, SERVERS[name][1])
    assert site.forwarded_statuses() == [200, 200, 429, 200]


@heavy
def test_waitress_as_it_comes_gets_one_warning(processes):
    site = Site(processes, "waitress", "shop", "--unix-socket {path}")
    assert site.forwarded_statuses() == [200, 200, 429, 429]
    assert site.log.read_text().count("waitress removes X-Forwarded-For") == 1


@heavy
def test_waitress_on_a_unix_socket_can_be_trusted(processes):
    options = "--unix-socket {path} --no-clear-untrusted-proxy-headers"
    assert Site(processes, "waitress", "shop", options).forwarded_statuses() == [200, 200, 429, 200]
