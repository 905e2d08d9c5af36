"""The CPU time that a limiter adds to a request, in the application and in the store together.

Each contender is a uvicorn process with a store of its own, and gets requests for 1,000 keys on 64
connections. A decision's cost is a request's, less that of the application without a limit in the
same round. That is a small difference of two large numbers, and a shared machine's speed drifts by
more within a second. So a round has many short turns of each contender, in a shuffled order, on
connections that stay open.

Both limiters count in a fixed window. slowapi runs as its decorator, on Redis; it sends no headers
by default, and needs further commands for them.
The stores' counters must show every request, or the run fails.
"""

import argparse
import asyncio
import itertools
import os
import random
import re
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from statistics import median

import redis

CONTENDERS = ["no limit", "cellserver", "slowapi", "slowapi with headers"]
CONNECTIONS = 64
KEYS = 1000
TURN = 2 * CONNECTIONS  # requests
TARGET = 0.6


def start(stack, command, **options):
    """Run a command that ends in the flag for its port, and return its process ID and port."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    process = subprocess.Popen([*command, str(port)], stdout=subprocess.DEVNULL, **options)
    stack.callback(process.wait)
    stack.callback(process.kill)
    while process.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return process.pid, port
        time.sleep(0.05)
    sys.exit(f"{command[0]} has ended")


def cpu_seconds(pid):
    return time.clock_gettime(~pid << 3 | 2)  # what clock_getcpuclockid returns on Linux


class Contender:
    def __init__(self, stack, name, program, folder):
        self.name = name
        command = [program, "--bind", "127.0.0.1", "--save", "", "--port"]
        self.store, self.store_port = start(stack, command, cwd=folder)
        command = [sys.executable, "-m", "uvicorn", "contenders:application", "--factory"]
        command += ["--log-level", "error", "--timeout-keep-alive", "3600", "--port"]
        environment = {"CONTENDER": name, "STORE": f"redis://127.0.0.1:{self.store_port}"}
        self.app, self.port = start(stack, command, env=os.environ | environment)
        self.connections = []
        self.keys = itertools.cycle(range(KEYS))
        self.requests = 0

    async def connect(self):
        for _ in range(CONNECTIONS):
            self.connections.append(await asyncio.open_connection("127.0.0.1", self.port))

    async def load(self, requests):
        """Return the CPU seconds of the application and of the store."""
        keys = itertools.islice(self.keys, requests)

        async def client(reader, writer):
            for key in keys:
                writer.write(b"GET /?%d HTTP/1.1\r\nHost: bench\r\n\r\n" % key)
                head = await reader.readuntil(b"\r\n\r\n")
                if not head.startswith(b"HTTP/1.1 200"):
                    raise RuntimeError(head)
                await reader.readexactly(int(re.search(rb"content-length: (\d+)", head)[1]))

        before = cpu_seconds(self.app), cpu_seconds(self.store)
        await asyncio.gather(*(client(*connection) for connection in self.connections))
        self.requests += requests
        return cpu_seconds(self.app) - before[0], cpu_seconds(self.store) - before[1]

    def decisions(self):
        stats = redis.Redis("127.0.0.1", self.store_port).info("commandstats")
        calls = [stats.get(f"cmdstat_{name}", {}) for name in ("cl.pthrottle", "evalsha")]
        return sum(each.get("calls", 0) - each.get("failed_calls", 0) for each in calls)


async def measure(contenders, rounds, turns):
    """Return each contender's µs a request, of the application and of the store, by round."""
    for contender in contenders:
        await contender.connect()
        await contender.load(KEYS)
    costs = {name: [] for name in CONTENDERS}
    order = random.Random(1)
    for _ in range(rounds):
        spent = {name: [] for name in CONTENDERS}
        for _ in range(turns):
            for contender in order.sample(contenders, len(contenders)):
                spent[contender.name].append(await contender.load(TURN))
        for name, seconds in spent.items():
            columns = zip(*seconds, strict=True)
            costs[name].append([sum(column) * 1e6 / (turns * TURN) for column in columns])
    for contender in contenders:
        for _, writer in contender.connections:
            writer.close()
        if contender.name != "no limit" and contender.decisions() < contender.requests:
            sys.exit(f"{contender.name}: the store did not decide on every request")
    return costs


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cellserver", required=True, type=os.path.abspath)
    parser.add_argument("--redis-server", required=True, type=os.path.abspath)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--turns", type=int, default=20, help=f"in a round, of {TURN} requests")
    options = parser.parse_args()

    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        contenders = []
        for name in CONTENDERS:
            program = options.redis_server if "slowapi" in name else options.cellserver
            contenders.append(Contender(stack, name, program, folder))
        report(asyncio.run(measure(contenders, options.rounds, options.turns)))


def report(costs):
    added = {
        name: [sum(cost) - base[0] for cost, base in zip(rounds, costs["no limit"], strict=True)]
        for name, rounds in costs.items()
    }
    print(f"{'µs of CPU, medians':22}{'application':>12}{'store':>8}{'decision':>10}")
    for name, rounds in costs.items():
        app, store = (median(column) for column in zip(*rounds, strict=True))
        print(f"{name:22}{app:12.0f}{store:8.0f}{median(added[name]):10.0f}")
    for name in CONTENDERS[2:]:
        ratios = [a / b for a, b in zip(added["cellserver"], added[name], strict=True)]
        spread = f"[{min(ratios):.2f}..{max(ratios):.2f}]"
        print(f"cellserver / {name}: {median(ratios):.2f} {spread}, target {TARGET}")


if __name__ == "__main__":
    main()
