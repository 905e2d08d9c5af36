"""Takes the steps of ../README.md with the library that its argument names."""

import asyncio
import inspect
import json
import os
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import redis
import redis.asyncio

SCRIPT = "return redis.call('cl.throttle',KEYS[1],ARGV[1],ARGV[2],ARGV[3],ARGV[4])"
LIMIT = (1, 3600)  # count and period: one in an hour, beyond the burst
SLACK = 5  # seconds that a program may spend, on a busy machine, between calls of one step


class Glide:
    """Gives Valkey GLIDE the methods of redis-py that the steps call."""

    def __init__(self, host, port, db, ssl, username=None, password=None, ssl_ca_certs=None, protocol=None):
        import glide_sync as glide

        options = {"use_tls": ssl, "database_id": db, "request_timeout": 10_000}
        advanced = {"connection_timeout": 10_000}  # the defaults are too short for a busy machine
        if password:
            options["credentials"] = glide.ServerCredentials(password, username)
        if protocol:
            options["protocol"] = glide.ProtocolVersion[f"RESP{protocol}"]
        if ssl:
            advanced["tls_config"] = glide.TlsAdvancedConfiguration(root_pem_cacerts=Path(ssl_ca_certs).read_bytes())
        options["advanced_config"] = glide.AdvancedGlideClientConfiguration(**advanced)
        self.glide = glide
        self.client = glide.GlideClient.create(glide.GlideClientConfiguration([glide.NodeAddress(host, port)], **options))

    def ping(self):
        return self.client.ping() == b"PONG"

    def execute_command(self, *words):
        try:
            return self.client.custom_command(list(map(str, words)))
        except self.glide.ConnectionError as error:
            raise redis.ConnectionError from error

    def pipeline(self, transaction=True):
        batch = self.glide.Batch(is_atomic=transaction)
        return SimpleNamespace(
            execute_command=lambda *words: batch.custom_command(list(map(str, words))),
            execute=lambda: self.client.exec(batch, raise_on_error=True),
        )

    def register_script(self, text):
        script = self.glide.Script(text)
        return lambda keys, args: self.client.invoke_script(script, keys, list(map(str, args)))

    def close(self):
        self.client.close()


def connect(name):
    if name == "redis-py/from_url":  # which has other defaults
        return redis.from_url("redis://{CELLSERVER_HOST}:{CELLSERVER_PORT}".format_map(os.environ))
    options = {"host": os.environ["CELLSERVER_HOST"], "port": int(os.environ["CELLSERVER_PORT"])}
    for option, variable in ("username", "CELLSERVER_USER"), ("password", "CELLSERVER_PASSWORD"), ("ssl_ca_certs", "CELLSERVER_CA"):
        if variable in os.environ:
            options[option] = os.environ[variable]
    options["db"] = int(os.environ.get("CELLSERVER_DB", 0))
    options["ssl"] = "ssl_ca_certs" in options
    if "CELLSERVER_RESP" in os.environ:
        options["protocol"] = int(os.environ["CELLSERVER_RESP"])
    libraries = {"redis-py": redis.Redis, "redis-py-asyncio": redis.asyncio.Redis, "valkey-glide": Glide}
    return libraries[name](**options)


async def result(value):
    """The asyncio client has the methods of the other one, and returns promises."""
    return await value if inspect.isawaitable(value) else value


async def ping(client):
    assert await result(client.ping()) is True


async def throttle(client):
    for i in range(4):
        compare(await result(client.execute_command("CL.THROTTLE", "throttle", 2, *LIMIT)), 2, i)


async def pipeline(client):
    await many(client.pipeline(transaction=False), "pipeline", 999, 1000)


async def transaction(client):
    await many(client.pipeline(), "transaction", 2, 4)


async def many(pipe, key, max_burst, calls):
    for _ in range(calls):
        pipe.execute_command("CL.THROTTLE", key, max_burst, *LIMIT)
    replies = await result(pipe.execute())
    assert len(replies) == calls, f"{len(replies)} replies to {calls} calls"
    for i, reply in enumerate(replies):
        compare(reply, max_burst, i)


async def script(client):
    idiom = client.register_script(SCRIPT)
    for i in range(4):
        compare(await result(idiom(keys=["script"], args=[2, *LIMIT, 1])), 2, i)
    if not isinstance(client, Glide):  # in a pipeline, redis-py first sends SCRIPT EXISTS
        pipe = client.pipeline()
        await result(idiom(keys=["script"], args=[2, *LIMIT, 1], client=pipe))
        compare((await result(pipe.execute()))[0], 2, 4)


async def limits(client):
    with open(os.environ["CELLSERVER_LIMITS"]) as calls:
        for line in calls:
            *words, want = line.split()
            reply = json.dumps(await result(client.execute_command(*words)), separators=(",", ":"))
            assert reply == want, f"reply {reply} to {line}"


async def reconnect(client):
    print("restart", flush=True)
    sys.stdin.readline()
    for _ in range(50):
        try:
            reply = await result(client.execute_command("CL.THROTTLE", "reconnect", 2, *LIMIT))
            break
        except redis.ConnectionError as error:
            last = error
            time.sleep(0.1)
    else:
        raise last
    compare(reply, 2, 0)


def compare(reply, max_burst, earlier):
    """Checks the reply to a call after a number of earlier ones. The times may have run for a few seconds."""
    limit, period = max_burst + 1, LIMIT[1]
    want = [0, limit, limit - 1 - earlier, -1, (earlier + 1) * period]
    if earlier >= limit:
        want = [1, limit, 0, period, limit * period]
    times = zip(reply[3:], want[3:])
    if not (
        [type(number) for number in reply] == [int] * 5
        and reply[:3] == want[:3]
        and all(got == time or time > 0 and time - SLACK <= got < time for got, time in times)
    ):
        raise AssertionError(f"reply {reply} to call {earlier}, want {want}")


async def main(name):
    client = connect(name)
    for step in ping, throttle, pipeline, transaction, script, limits, reconnect:
        if step is limits and "CELLSERVER_LIMITS" not in os.environ:
            continue
        await step(client)
        print("ok", "connect" if step is ping else step.__name__, flush=True)
    await result(client.aclose() if name == "redis-py-asyncio" else client.close())


def make_calls(client):
    """Makes the calls that the lines of standard input ask for."""
    for line in sys.stdin:
        way, key, max_burst, calls = line.split()
        try:
            if way == "single":
                replies = [client.execute_command("CL.THROTTLE", key, max_burst, *LIMIT)]
            else:
                pipe = client.pipeline(transaction=way == "transaction")
                for _ in range(int(calls)):
                    pipe.execute_command("CL.THROTTLE", key, max_burst, *LIMIT)
                replies = pipe.execute()
            print(sum(reply[0] == 0 for reply in replies), flush=True)
        except redis.RedisError as error:
            print(0, type(error).__name__, error, flush=True)


if sys.argv[2:] == ["calls"]:
    make_calls(connect(sys.argv[1]))
else:
    asyncio.run(main(sys.argv[1]))
