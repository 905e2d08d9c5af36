"""A proxy on the loopback interface, in front of a server of the test's own."""

import queue
import socket
import socketserver
import threading
import time
from contextlib import suppress


class Proxy(socketserver.ThreadingTCPServer):
    """It adds `delay` seconds to a round trip, and passes replies on only while `open` is set."""

    daemon_threads = True

    def __init__(self, port, delay=0.0):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.upstream, self.delay = port, delay
        self.port = self.server_address[1]
        self.url = f"redis://127.0.0.1:{self.port}"
        self.received = b""  # from all clients
        self.open = threading.Event()
        self.open.set()
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def __exit__(self, *_):
        self.open.set()
        self.shutdown()
        self.server_close()


class _Handler(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with socket.create_connection(("127.0.0.1", self.server.upstream)) as upstream:
            upstream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            replies = queue.SimpleQueue()
            threading.Thread(target=self.forward, args=[upstream], daemon=True).start()
            threading.Thread(target=self.collect, args=[upstream, replies], daemon=True).start()
            with suppress(OSError):
                while reply := replies.get():
                    time.sleep(max(0, reply[0] - time.monotonic()))
                    self.server.open.wait()
                    self.request.sendall(reply[1])

    def forward(self, upstream):
        with suppress(OSError):
            while data := self.request.recv(65536):
                self.server.received += data
                upstream.sendall(data)
            upstream.shutdown(socket.SHUT_WR)

    def collect(self, upstream, replies):
        with suppress(OSError):
            while data := upstream.recv(65536):
                replies.put((time.monotonic() + self.server.delay, data))
        replies.put(None)
