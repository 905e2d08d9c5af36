"""A proxy on the loopback interface whose network fails in the ways of the shared scenarios."""

import socket
import socketserver
import threading
from contextlib import suppress

# Each closes the connection of the next CL.* command, `closes` times in all, and then is up.
CLOSES_AT_COMMAND = "closes at the next command"
CLOSES_AT_REPLY = "closes at the next reply"
CLOSES_WITH_NOTICE = "closes with the notice"


class Network(socketserver.ThreadingTCPServer):
    """`mode` is up, down, stalled, replies lost, commands lost, or one of the three above."""

    daemon_threads = True

    def __init__(self, port):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.upstream, self.mode = port, "up"
        self.port = self.server_address[1]
        self.url = f"redis://127.0.0.1:{self.port}"
        self.received = b""  # from all clients
        self.clients = set()
        self.changed = threading.Condition()
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def set(self, mode, closes=1):
        with self.changed:
            if mode == "down" or self.mode.endswith("lost"):
                while self.clients:
                    with suppress(OSError):
                        self.clients.pop().shutdown(socket.SHUT_RDWR)
            self.mode, self.closes = mode, closes
            self.changed.notify_all()

    def __exit__(self, *_):
        self.set("down")
        self.shutdown()
        self.server_close()


class _Handler(socketserver.BaseRequestHandler):
    closing = None  # the mode that ends this connection

    def handle(self):
        network = self.server
        with network.changed:
            if network.mode == "down":
                return
            network.clients.add(self.request)
        address = "127.0.0.1", network.upstream
        with suppress(OSError), socket.create_connection(address) as upstream:
            for each in upstream, self.request:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.forward, args=[upstream], daemon=True).start()
            while (data := upstream.recv(65536)) and not self.closing:
                if network.mode != "replies lost":
                    # What was held is delivered also for a client that left.
                    with suppress(OSError):
                        self.request.sendall(data)

    def forward(self, upstream):
        network = self.server
        with suppress(OSError):
            while data := self.request.recv(65536):
                with network.changed:
                    network.received += data
                    network.changed.wait_for(lambda: network.mode != "stalled")
                    lost = network.mode == "commands lost" or self.request not in network.clients
                    if network.mode.startswith("closes") and b"\r\nCL." in data:
                        self.closing = network.mode
                        network.closes -= 1
                        if not network.closes:
                            network.mode = "up"
                if self.closing == CLOSES_WITH_NOTICE:
                    self.request.sendall(b">1\r\n+closing\r\n")
                if self.closing in (CLOSES_AT_COMMAND, CLOSES_WITH_NOTICE):
                    break
                if not lost:
                    upstream.sendall(data)
        with suppress(OSError):
            upstream.shutdown(socket.SHUT_WR)
