"""The CPU time that a limiter adds to a request, in the application and in the store together.

Each contender is a uvicorn process with a store of its own, and gets requests for 1,000 keys on 64
connections. They take turns in each round. A decision's cost is a request's, less that of the
application without a limit in the same round. Both limiters count in a fixed window. slowapi runs
as its decorator, on Redis; it sends no headers by default, and needs further commands for them.
The stores' counters must show every request, or the run fails.
"""

import argparse
import asyncio
import os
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
CONNECTIONS, KEYS = 64, 1000
TARGET = 0.7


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


async def load(port, requests):
    numbers = iter(range(requests))

    async def client():
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        for number in numbers:
            writer.write(b"GET /?%d HTTP/1.1\r\nHost: bench\r\n\r\n" % (number % KEYS))
            head = await reader.readuntil(b"\r\n\r\n")
            if not head.startswith(b"HTTP/1.1 200"):
                raise RuntimeError(head)
            await reader.readexactly(int(re.search(rb"content-length: (\d+)", head)[1]))
        writer.close()

    await asyncio.gather(*(client() for _ in range(CONNECTIONS)))


def decisions(port):
    stats = redis.Redis("127.0.0.1", port).info("commandstats")
    calls = [stats.get(f"cmdstat_{name}", {}) for name in ("cl.pthrottle", "evalsha")]
    return sum(each.get("calls", 0) - each.get("failed_calls", 0) for each in calls)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cellserver", required=True, type=os.path.abspath)
    parser.add_argument("--redis-server", required=True, type=os.path.abspath)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--requests", type=int, default=1500, help="in a contender's turn")
    options = parser.parse_args()

    costs = {name: [] for name in CONTENDERS}  # µs of the application and of the store, by round
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        running = {}
        for name in CONTENDERS:
            program = options.redis_server if "slowapi" in name else options.cellserver
            store = start(
                stack, [program, "--bind", "127.0.0.1", "--save", "", "--port"], cwd=folder
            )
            uvicorn = "-m uvicorn contenders:application --factory --log-level error --port"
            environment = {"CONTENDER": name, "STORE": f"redis://127.0.0.1:{store[1]}"}
            app = start(stack, [sys.executable, *uvicorn.split()], env=os.environ | environment)
            asyncio.run(load(app[1], KEYS))
            running[name] = app, store
        for turn in range(options.rounds):
            for name in CONTENDERS[:: -1 if turn % 2 else 1]:
                (app, port), (store, store_port) = running[name]
                decided = decisions(store_port)
                before = cpu_seconds(app), cpu_seconds(store)
                asyncio.run(load(port, options.requests))
                spent = cpu_seconds(app) - before[0], cpu_seconds(store) - before[1]
                costs[name].append([seconds * 1e6 / options.requests for seconds in spent])
                if name != "no limit" and decisions(store_port) - decided < options.requests:
                    sys.exit(f"{name}: the store did not decide on every request")
    report(costs)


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
