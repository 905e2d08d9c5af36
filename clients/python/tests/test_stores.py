"""Unix sockets, ACL users, TLS, Sentinel and clusters."""

import re
import ssl
import tempfile
from concurrent.futures import ThreadPoolExecutor

from servers import LONG, ROOT, certificate, eventually, free_port

from cellserver import Limit, Limiter

DAILY = Limit("daily", "50/100d", fail="closed")
OTHER = Limit("other", "50/100d", fail="closed")


def left(limiter, key, *limits):
    decision = limiter.check(key, *limits or [DAILY])
    assert decision.error is None
    return decision.limits[0].remaining


def add_documented_user(server):
    paragraph = (
        (ROOT / "docs/reference/python.md")
        .read_text()
        .partition("An ACL user")[2]
        .partition("\n\n")[0]
    )
    rules = " ".join(re.findall("`(.*?)`", paragraph)).split()
    server.call("ACL", "SETUSER", "app", "on", ">p@ss/", "~id", *rules)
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

        first.process.terminate()  # it hands its slots to the replica, and so never says MOVED
        first.process.wait()
        assert eventually(lambda: limiter.check("a", DAILY)).decisive.remaining == 45
