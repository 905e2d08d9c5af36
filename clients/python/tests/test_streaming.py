"""200 concurrent streams on 4 workers of uvicorn, with a budget of a million tokens."""

import asyncio
import collections
import random
from pathlib import Path

from servers import LONG, eventually, heavy

from cellserver import Limiter

pytestmark = heavy

BUDGET = 10**6


class Site:
    def __init__(self, processes, folder, timeout):
        self.store, self.ledger = processes.server(), folder / "ledger"
        self.app = processes.application(
            "uvicorn streaming_app:app --workers 4",
            Path(__file__).parent,
            STORE=self.store.url,
            LEDGER=str(self.ledger),
            TIMEOUT=str(timeout),
        )
        eventually(lambda: self.sums()["started"] == 4)

    def sums(self):
        sums = collections.Counter()
        for line in self.ledger.read_text().splitlines():
            sums[line.split()[0]] += int(line.split()[1])
        return sums

    async def request(self, key, dice):
        """Return the status. Every fifth client hangs up in the middle of its stream."""
        reader, writer = await asyncio.open_connection("127.0.0.1", self.app.port)
        path = f"/?key={key}&chunks={dice.randint(1, 10)}"
        writer.write(f"GET {path} HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n".encode())
        status = int((await reader.readline()).split()[1])
        if status == 200 and dice.random() < 0.2:
            await reader.readuntil(b"chunk\n")
        else:
            await reader.read()
        writer.close()
        return status

    def usage(self, keys):
        """Stop the application, and return what the store has counted."""
        self.app.process.terminate()
        self.app.process.wait()
        with Limiter(self.store.url, timeout=LONG) as limiter:
            return sum(BUDGET - limiter.charge(key, "tokens", 0).decisive.remaining for key in keys)


def test_streams_never_overdraw(processes, tmp_path):
    async def client(dice):
        return [await site.request("acme", dice) for _ in range(3)]

    async def load():
        return await asyncio.gather(*(client(random.Random(i)) for i in range(200)))

    site = Site(processes, tmp_path, LONG)
    assert {status for some in asyncio.run(load()) for status in some} == {200, 429}
    usage = site.usage(["acme"])
    print(usage, site.sums())
    assert BUDGET >= site.sums()["cost"] == usage
    assert not site.sums()["dropped"]


def test_a_stopped_store_charges_nothing_twice(processes, tmp_path):
    async def client(key, done):
        dice = random.Random(key)
        while not done.is_set():
            assert await site.request(key, dice) == 200

    async def load():
        done = asyncio.Event()
        clients = asyncio.gather(*(client(key, done) for key in range(200)))
        await asyncio.to_thread(eventually, lambda: site.sums()["store"] > 300)
        site.store.pause()
        await asyncio.sleep(3)
        site.store.resume()
        before = site.sums()["store"]
        await asyncio.to_thread(eventually, lambda: site.sums()["store"] > before + 300)
        done.set()
        await clients

    site = Site(processes, tmp_path, 0.1)
    asyncio.run(load())
    usage, sums = site.usage(range(200)), site.sums()
    print(usage, sums)
    assert sums["local"]
    # Replies are lost only if the machine stretches the stop. The store may then have those tokens.
    assert abs(usage - sums["cost"]) <= sums["dropped"]
