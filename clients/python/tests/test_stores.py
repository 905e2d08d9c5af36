"""Unix sockets, ACL users, TLS, Sentinel and clusters."""

import re
import socketserver
import ssl
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace

import pytest
from servers import LONG, ROOT, certificate, eventually, free_port

from cellserver import Limit, Limiter, _connect, _store
from cellserver._resp import decode, encode

DAILY = Limit("daily", "50/100d", fail="closed")
OTHER = Limit("other", "50/100d", fail="closed")


def left(limiter, key, *limits):
    decision = limiter.check(key, *limits or [DAILY])
    assert decision.error is None
    return decision.limits[0].remaining


def add_documented_user(server):
    page = (ROOT / "docs/operate/security.md").read_text().replace("\\|", "|")
    rows = re.findall(r"^\| (.*?) \| `(\+.*?)` \|", page, re.M)
    rules = " ".join(commands for use, commands in rows if "Go" not in use).split()
    server.call("ACL", "SETUSER", "app", "on", ">p@ss/", "~id", "~rl:*", *rules)
    return "app:p%40ss%2F@"


def test_unix_socket_user_and_database(processes):
    with tempfile.TemporaryDirectory() as folder:  # pytest's may be too long for a socket
        server = processes.server("--unixsocket", f"{folder}/s")
        login = add_documented_user(server)
        with Limiter(f"unix://{login}{folder}/s?db=1", timeout=LONG, prefix="rl:x:") as limiter:
            assert left(limiter, "a") == 49
            assert left(limiter, "a", DAILY, OTHER) == 48
            assert left(limiter, "id", "login") == 4
            assert limiter.charge("a", DAILY, 1)
            assert limiter.charge("id", "tokens", 1)
            assert limiter.reset("b", DAILY)
            assert limiter.reset("id", "api")
        with Limiter(f"unix://app@{folder}/s?db=1&password=p%40ss%2F", timeout=LONG) as limiter:
            assert left(limiter, "id", "login") == 3
    assert server.call("ACL", "LOG") == []
    assert "db1:keys=4" in server.call("INFO", "keyspace")


def test_tls(processes, tmp_path):
    (cert, key), port = certificate(tmp_path), free_port()
    server = processes.server(
        *("--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key),
        *("--tls-ca-cert-file", cert, "--cluster-enabled", "yes", "--tls-cluster", "yes"),
    )
    server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    eventually(lambda: "cluster_state:ok" in server.call("CLUSTER", "INFO"))
    context = ssl.create_default_context(cafile=cert)
    context.load_cert_chain(cert, key)
    # The node announces its IP address, which the certificate lacks.
    with Limiter(f"rediss://localhost:{port}", timeout=LONG, tls=context) as limiter:
        assert [left(limiter, "a") for _ in range(2)] == [49, 48]
    for host, tls in ("localhost", None), ("127.0.0.1", context):
        with Limiter(f"rediss://{host}:{port}", timeout=LONG, tls=tls) as limiter:
            assert "CERTIFICATE_VERIFY_FAILED" in str(limiter.check("a", DAILY).error)


def test_sentinel(processes):
    master = processes.server("--repl-diskless-sync-delay", 0)
    replica = processes.server("--replicaof", "127.0.0.1", master.port)
    eventually(lambda: "master_link_status:up" in replica.call("INFO", "replication"))
    sentinel = processes.sentinel(master)
    eventually(lambda: "ok" in "".join(map(str, sentinel.call("SENTINEL", "REPLICAS", "limiter"))))
    for url, cause in [
        (sentinel.url, "add master_set"),
        (sentinel.url + "?master_set=x", "does not know"),
        (f"{master.url}?addr=127.0.0.1:{replica.port}", "not in a cluster"),
        (replica.url, "read only"),
    ]:
        with Limiter(url, timeout=LONG) as limiter:
            assert cause in str(limiter.check("a", DAILY).error)

    url = f"redis://127.0.0.1:{free_port()}?addr=127.0.0.1:{sentinel.port}&master_set=limiter"
    with Limiter(url + "&sentinel_username=app&sentinel_password=s3", timeout=LONG) as limiter:
        assert left(limiter, "a") == 49
        eventually(lambda: replica.call("DBSIZE") == 1)
        master.kill()
        assert eventually(lambda: limiter.check("a", DAILY)).decisive.remaining == 48


class Scripted(socketserver.ThreadingTCPServer):
    """A server whose `answer` is given each command, and returns RESP or else nothing."""

    daemon_threads = True

    def __init__(self, answer):
        super().__init__(("127.0.0.1", 0), None)
        self.answer, self.port, self.asked = answer, self.server_address[1], []
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def finish_request(self, client, _):
        rest = b""
        with suppress(OSError):
            while data := client.recv(65536):
                commands, rest = decode(rest + data)
                for words in commands:
                    self.asked.append(words[0])
                    client.sendall(self.answer(words) or b"")


@pytest.fixture
def scripted():
    servers = []
    yield lambda answer: servers.append(Scripted(answer)) or servers[-1]
    for server in servers:
        server.shutdown()
        server.server_close()


@pytest.fixture
def patient(monkeypatch):
    """A busy machine must not make a Sentinel look silent."""
    monkeypatch.setattr(_connect, "_FIRST_TIMEOUT", LONG)


def naming(port):
    return lambda _: encode(("127.0.0.1", port))


def silence(_):
    return None


def through(*sentinels, login="", timeout=LONG):
    first, *others = (f"127.0.0.1:{each.port}" for each in sentinels)
    further = "".join(f"&addr={each}" for each in others)
    return Limiter(f"redis://{login}{first}?master_set=limiter{further}", timeout=timeout)


def disconnect(limiter, server):
    [node] = limiter._engine().store._nodes.values()
    server.call("CLIENT", "KILL", "TYPE", "normal")
    eventually(lambda: not node._connection)


@pytest.mark.usefixtures("patient")
def test_the_sentinel_that_answered_stays_first(processes, scripted):
    master, former = processes.server(), processes.server()
    unaware, stale = scripted(lambda _: b"*-1\r\n"), scripted(naming(former.port))
    current = scripted(naming(master.port))
    with through(unaware, current, stale) as limiter:
        for remaining in 49, 48, 47:
            assert left(limiter, "a") == remaining
            disconnect(limiter, master)
        eventually(lambda: len(current.asked) >= 5)
    assert (len(unaware.asked), stale.asked, former.call("DBSIZE")) == (1, [], 0)


@pytest.mark.usefixtures("patient")
def test_a_sentinel_that_names_no_live_master_is_passed_over(processes, scripted):
    master = processes.server()
    replica = processes.server("--replicaof", "127.0.0.1", free_port())
    for server in master, replica:
        server.call("ACL", "SETUSER", "app", "on", ">pw", "~rl:*", "+cl.pthrottle", "+cl.mcheck")
    stale = scripted(naming(replica.port)), scripted(naming(free_port()))
    with through(*stale, login="app:pw@") as limiter:
        assert "is not a master" in str(limiter.check("a", DAILY).error)
    with through(*stale, scripted(naming(master.port)), login="app:pw@") as limiter:
        assert left(limiter, "a") == 49
    assert master.call("ACL", "LOG") == []


def test_a_silent_sentinel_does_not_use_up_the_timeout(processes, scripted):
    with through(scripted(silence), scripted(naming(processes.server().port))) as limiter:
        assert left(limiter, "a") == 49


def test_a_sentinel_that_is_far_away_gets_its_time(processes, scripted):
    answer = naming(processes.server().port)
    far = scripted(lambda words: time.sleep(0.3) or answer(words))
    with through(far, scripted(silence)) as limiter:
        assert left(limiter, "a") == 49


def test_a_new_connection_asks_the_sentinels_again(processes, scripted, monkeypatch):
    monkeypatch.setattr(_store.Store, "_watch", lambda _: None)
    former, master = processes.server(), processes.server()
    sentinel = scripted(naming(former.port))
    with through(sentinel) as limiter:
        assert left(limiter, "a") == 49
        sentinel.answer = naming(master.port)
        disconnect(limiter, former)
        assert left(limiter, "b") == 49
        assert (former.call("DBSIZE"), master.call("DBSIZE")) == (1, 1)

        sentinel.answer = lambda _: b"-ERR no\r\n"  # the last master will do
        disconnect(limiter, master)
        assert left(limiter, "b") == 48


def test_a_call_that_waits_for_a_silent_master_goes_to_the_next(processes, scripted):
    former, master = processes.server(), processes.server()
    sentinel = scripted(naming(former.port))
    with through(sentinel, timeout=3600) as limiter, ThreadPoolExecutor() as pool:
        assert left(limiter, "a") == 49
        [node] = limiter._engine().store._nodes.values()
        disconnect(limiter, former)
        former.pause()
        call = pool.submit(left, limiter, "a")
        eventually(lambda: node._unsent)
        sentinel.answer = naming(master.port)
        assert call.result(LONG) == 49


def test_the_error_says_what_is_wrong_with_the_sentinels(scripted):
    absent, unaware = SimpleNamespace(port=free_port()), scripted(lambda _: b"*-1\r\n")
    for sentinels, cause in ([absent], "refused"), ([absent, unaware], "does not know"):
        with through(*sentinels) as limiter:
            assert re.search(f"no Sentinel named.*{cause}", str(limiter.check("a", DAILY).error))


def test_a_silent_node_of_a_cluster_does_not_use_up_the_timeout(processes, scripted):
    server = processes.server("--cluster-enabled", "yes")
    server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    eventually(lambda: "cluster_state:ok" in server.call("CLUSTER", "INFO"))
    url = f"redis://127.0.0.1:{scripted(silence).port}?addr=127.0.0.1:{server.port}"
    with Limiter(url, timeout=LONG) as limiter:
        assert left(limiter, "a") == 49


@pytest.mark.parametrize("code", [b"MOVED", b"ASK"])
@pytest.mark.parametrize("host", [b"?", b""])
def test_an_unknown_endpoint_is_not_the_asked_host(scripted, code, host):
    def node(reply):
        def answer(words):
            if words[0] == b"HELLO":
                return encode(("mode", "cluster"))
            if words[0] == b"CLUSTER":
                return b"*1\r\n*3\r\n:0\r\n:16383\r\n" + encode(("?", other.port))
            return reply

        return scripted(answer)

    other = node(b"-ERR followed\r\n")
    asked = node(b"-%b 1 %b:%d\r\n" % (code, host, other.port))
    with Limiter(f"redis://127.0.0.1:{asked.port}", timeout=LONG) as limiter:
        error = limiter.check("a", DAILY).error
    assert ("does not know the address" if host else "followed") in str(error)
    assert bool(other.asked) != bool(host)


def test_cluster(processes):
    first, second, replica = nodes = processes.cluster(2)
    for node in nodes:
        login = add_documented_user(node)
    url = f"redis://{login}127.0.0.1:{free_port()}?addr=127.0.0.1:{second.port}"
    with Limiter(url, timeout=LONG) as limiter:
        assert {left(limiter, i, DAILY, OTHER) for i in range(40)} == {49}
        assert left(limiter, "id", "login", "api") == 4
        assert not any("MOVED" in node.call("INFO", "errorstats") for node in (first, replica))

        # A slot moves, and for a while a call's two keys are on different nodes.
        slot = first.call("CLUSTER", "KEYSLOT", "a")
        target, source = (node.call("CLUSTER", "MYID") for node in (first, second))
        assert left(limiter, "a", DAILY, OTHER) == 49
        first.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source)
        second.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target)
        migrate = ("MIGRATE", "127.0.0.1", first.port)
        second.call(*migrate, "rl:{a}:daily:50/2400h", 0, 1000 * LONG)
        assert left(limiter, "a") == 48
        with ThreadPoolExecutor() as pool:
            both = pool.submit(left, limiter, "a", DAILY, OTHER)
            eventually(lambda: "TRYAGAIN" in second.call("INFO", "errorstats"))
            second.call(*migrate, "rl:{a}:other:50/2400h", 0, 1000 * LONG)
            assert both.result() == 47
        for node in first, second:
            node.call("CLUSTER", "SETSLOT", slot, "NODE", target)
        assert left(limiter, "a") == 46

        # It hands its slots to the replica, and is gone before the next call.
        first.process.terminate()
        first.process.wait()
        assert eventually(lambda: limiter.check("a", DAILY)).decisive.remaining == 45
