"""Starts the real programs that the tests need, on the loopback interface."""

import http.client
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path

import pytest
import redis

ROOT = Path(__file__).parents[3]
LONG = 30  # seconds: a timeout that a busy machine does not reach

heavy = pytest.mark.skipif(not os.environ.get("CELLSERVER_HEAVY"), reason="needs CELLSERVER_HEAVY")


def eventually(condition):
    deadline = time.monotonic() + 2 * LONG
    while True:
        with suppress(OSError, redis.RedisError):
            if result := condition():
                return result
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)


def free_port():
    """Return a port below the range of outgoing connections, which could take it meanwhile."""
    while True:
        port = 20000 + int.from_bytes(os.urandom(2), "big") % 12000
        with socket.socket() as probe, suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port


def tool(name):
    if not (found := shutil.which(name) or shutil.which(name, path="/usr/sbin")):
        (pytest.fail if os.environ.get("CELLSERVER_REQUIRE_TOOLS") else pytest.skip)(f"no {name}")
    return found


def certificate(folder):
    """Return the files of a certificate for localhost that has signed itself, and of its key."""
    cert, key = folder / "cert", folder / "key"
    options = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
    options += " -addext subjectAltName=DNS:localhost"
    subprocess.run([tool("openssl"), *options.split(), "-keyout", key, "-out", cert], check=True)
    return cert, key


class Server:
    def __init__(self, process, port):
        self.process, self.port, self.url = process, port, f"redis://127.0.0.1:{port}"

    def call(self, *command):
        connection = redis.Connection(
            host="127.0.0.1", port=self.port, protocol=2, decode_responses=True, socket_timeout=LONG
        )
        try:
            connection.send_command(*command)
            return connection.read_response()
        finally:
            connection.disconnect()

    def used(self, caller, policy):
        """Return the tokens or places that a caller has in use in a policy's first limit."""
        reply = self.call("CL.USAGE", caller, policy)
        for name in "policies", "limits":
            reply = reply[reply.index(name) + 1][0]
        return reply[reply.index("used") + 1]

    def request(self, path="/", method="GET", headers=None):
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=2 * LONG)) as http_:
            http_.request(method, path, headers=headers or {})
            response = http_.getresponse()
            response.body = response.read()
            return response

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        if self.process.returncode is None:
            os.killpg(self.process.pid, signal.SIGKILL)  # with its workers
            self.process.wait()


class Processes:
    def __init__(self, program, folder):
        self.program, self.folder, self.started = program, folder, []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for server in self.started:
            server.kill()

    def start(self, command, port, **options):
        server = Server(
            subprocess.Popen(map(str, command), start_new_session=True, **options), port
        )
        server.command = command
        self.started.append(server)

        def listens():
            assert server.process.poll() is None, f"{command} has ended"
            socket.create_connection(("127.0.0.1", port)).close()
            return True

        eventually(listens)
        return server

    def server(self, *flags, port=None):
        port = port or free_port()
        folder = self.folder / f"server{len(self.started)}"
        folder.mkdir()
        command = [self.program, "--bind", "127.0.0.1", "--port", port, "--dir", folder]
        command += ["--save", "", "--policy-file", ROOT / "deploy/policies.conf"]
        server = self.start([*command, *flags], port)
        eventually(lambda: server.call("DBSIZE") is not None)
        return server

    def cluster(self, masters):
        """Return the masters, which share the slots evenly, and last a replica of the first."""
        flags = ["--cluster-enabled", "yes", "--cluster-node-timeout", "5000"]
        nodes = [self.server(*flags) for _ in range(masters + 1)]
        for i, node in enumerate(nodes[:masters]):
            node.call(
                "CLUSTER", "ADDSLOTSRANGE", 16384 * i // masters, 16384 * (i + 1) // masters - 1
            )
        for node in nodes[1:]:
            node.call("CLUSTER", "MEET", "127.0.0.1", nodes[0].port)
        eventually(lambda: nodes[-1].call("CLUSTER", "REPLICATE", nodes[0].call("CLUSTER", "MYID")))
        eventually(lambda: "master_link_status:up" in nodes[-1].call("INFO", "replication"))
        eventually(lambda: all("cluster_state:ok" in n.call("CLUSTER", "INFO") for n in nodes))
        eventually(lambda: all(len(n.call("CLUSTER", "SLOTS")[0]) == 4 for n in nodes))
        return nodes

    def sentinel(self, master):
        port = free_port()
        path = self.folder / f"sentinel{port}.conf"
        path.write_text(f"""
            bind 127.0.0.1
            port {port}
            user app on >s3 +sentinel
            sentinel monitor limiter 127.0.0.1 {master.port} 1
            sentinel down-after-milliseconds limiter 2000
            sentinel failover-timeout limiter 3000
        """)
        return self.start([tool("redis-server"), path, "--sentinel"], port, cwd=self.folder)

    def nginx(self, application, port, address="127.0.0.9"):
        """Start a proxy that connects to the application from that address."""
        text = (ROOT / "clients/testdata/nginx.conf").read_text().replace("127.0.0.9", address)
        text = text.replace("{port}", str(port))
        path = self.folder / f"nginx{port}.conf"
        path.write_text(text.replace("{application_port}", str(application.port)))
        return self.start([tool("nginx"), "-p", self.folder, "-c", path, "-e", "stderr"], port)

    def application(self, command, cwd, **environment):
        """Run a command of uvicorn or gunicorn."""
        port, words = free_port(), command.split()
        if words[0] == "uvicorn":
            words += ["--host", "127.0.0.1", "--port", port, "--log-level", "warning"]
        else:
            words += ["--bind", f"127.0.0.1:{port}", "--no-control-socket"]
        command = [sys.executable, "-m", *words]
        return self.start(command, port, cwd=cwd, env=os.environ | environment)
