"""200 streams on 4 workers of uvicorn keep exact books while their master changes."""

import asyncio
import collections
import random
from pathlib import Path

from servers import LONG, eventually

USERS = [(f"org{i % 10}", f"user{i}") for i in range(200)]
CALLERS = {f"{{{org}}}{user}" for org, user in USERS} | {org for org, _ in USERS}


def replicated_cluster(processes):
    """Return a master and two replicas, so that a promoted one still has a replica to wait for."""
    flags = "--cluster-enabled yes --cluster-node-timeout 3000 --repl-diskless-sync-delay 0"
    master, *replicas = nodes = [processes.server(*flags.split()) for _ in range(3)]
    master.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    for node in replicas:
        node.call("CLUSTER", "MEET", "127.0.0.1", master.port)
        eventually(lambda n=node: n.call("CLUSTER", "REPLICATE", master.call("CLUSTER", "MYID")))
    wait_for_replicas(master, replicas)
    for node in nodes:
        node.call("CONFIG", "SET", "sync-replicas", 1)
    return nodes


def wait_for_replicas(master, replicas):
    eventually(lambda: master.call("INFO", "replication").count("state=online") == len(replicas))
    for node in master, *replicas:
        eventually(lambda n=node: len(n.call("CLUSTER", "SLOTS")[0]) == 3 + len(replicas))
        eventually(lambda n=node: "cluster_state:ok" in n.call("CLUSTER", "INFO"))


def master_of(nodes):
    return eventually(lambda: next((n for n in nodes if n.call("ROLE")[0] == "master"), None))


class Site:
    def __init__(self, processes, store):
        self.ledger = processes.folder / "ledger"
        self.app = processes.application(
            "uvicorn organisations_app:app --workers 4",
            Path(__file__).parent,
            STORE=store.url,
            LEDGER=str(self.ledger),
            # A busy machine could reach the default before the kill. Costs would then be plain
            # charges, and those under way at the kill would rightly be dropped.
            TIMEOUT=str(LONG),
        )
        eventually(lambda: self.sums()["started"] == 4)

    def sums(self):
        sums = collections.Counter()
        for line in self.ledger.read_text().split("\n")[:-1]:
            sums[line.split()[0]] += int(line.split()[1])
        return sums

    async def client(self, organisation, user, done):
        """Stream again and again, and hang up in the middle of every fifth stream."""
        dice = random.Random(user)
        while not done.is_set():
            reader, writer = await asyncio.open_connection("127.0.0.1", self.app.port)
            path = f"/?organisation={organisation}&user={user}&chunks={dice.randint(2, 10)}"
            writer.write(f"GET {path} HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n".encode())
            assert (await reader.readline()).split()[1] == b"200"
            await (reader.readuntil(b"chunk\n") if dice.random() < 0.2 else reader.read())
            writer.close()

    def await_more_streams(self):
        """Return once the store has granted as many further streams as there are users."""
        before = self.sums()["store"]
        eventually(lambda: self.sums()["store"] >= before + len(USERS))

    async def stream_through(self, event):
        """Keep all users streaming before, during and after an event, and return its result."""
        done = asyncio.Event()
        clients = asyncio.gather(*(self.client(*user, done) for user in USERS))
        try:
            await asyncio.to_thread(self.await_more_streams)
            result = await asyncio.to_thread(event)
            await asyncio.to_thread(self.await_more_streams)
        finally:
            done.set()
            await clients
        return result

    def differences(self, master):
        """Return the callers whose usage is not the sum of their costs, or who hold a place."""
        sums = self.sums()
        usage = {
            each: (master.used(each, "tokens"), master.used(each, "streams")) for each in CALLERS
        }
        return {
            each: (usage[each], sums[each]) for each in CALLERS if usage[each] != (sums[each], 0)
        }


def test_a_handover_and_a_killed_master_lose_nothing(processes):
    first, second, third = replicated_cluster(processes)
    site = Site(processes, first)

    def hand_over():
        second.call("CLUSTER", "FAILOVER")
        master_of([second])
        wait_for_replicas(second, [first, third])

    def kill():
        second.kill()
        return master_of([first, third])

    asyncio.run(site.stream_through(hand_over))
    eventually(lambda: not site.differences(second))

    decided_locally = site.sums()["local"]
    master = asyncio.run(site.stream_through(kill))
    eventually(lambda: site.sums()["dropped"] or not site.differences(master))
    site.app.process.terminate()
    site.app.process.wait()
    assert (site.differences(master), site.sums()["dropped"]) == ({}, 0)
    assert site.sums()["local"] > decided_locally
