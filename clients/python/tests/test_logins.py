"""A login that has never worked is a mistake, and one that has worked makes an outage."""

import pytest
from servers import LONG, eventually, free_port
from test_stores import naming, through
from test_stores import scripted as scripted

from cellserver import Limit, Limiter, Policy, Refused, _outbox
from cellserver._resp import encode

SHORT = Limit("short", "100/1m")


@pytest.fixture(autouse=True)
def closing_does_not_wait(monkeypatch):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)


def with_login(server, login, path=""):
    return Limiter(f"redis://{login}127.0.0.1:{server.port}{path}", timeout=LONG)


@pytest.mark.parametrize(
    ("default_user", "login", "path", "cause"),
    [
        (">pw", ":wrong@", "", "WRONGPASS"),
        (">pw", "nobody:pw@", "", "WRONGPASS"),
        (">pw", "", "", "NOAUTH"),
        ("nopass", "", "/99", "out of range"),
        ("-select", "", "/1", "NOPERM"),
    ],
)
def test_a_rejected_login_refuses_calls(processes, caplog, default_user, login, path, cause):
    server = processes.server()
    server.call("ACL", "SETUSER", "default", default_user)
    with with_login(server, login, path) as limiter:
        for _ in "rejected", "unreachable":
            for limit in SHORT, "api", Policy("api", fallback="100/1m"):
                decision = limiter.check("a", limit)
                assert (decision.status_code, cause in str(decision.error)) == (503, True)
            for start in limiter.wait, lambda *call: limiter.reserve(*call).take():
                with pytest.raises(Refused, match=cause):
                    start("a", SHORT)
            assert limiter.check("a", Limit("b", "1/1m", fail="open"))
            assert limiter.check("a", Policy("api", fallback="open"))
            server.kill()
    assert caplog.text.count("mistake in the setup") == 1


def test_once_a_login_has_worked_a_rejection_is_an_outage(processes, caplog):
    server = processes.server()
    with with_login(server, "app:pw@") as limiter:
        assert limiter.charge("a", "tokens", 5).status_code == 503
        server.call("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all")
        eventually(lambda: server.used("a", "tokens") == 5)
        server.call("ACL", "DELUSER", "app")
        limiter.close()  # a later call starts afresh, but the password is still the same
        caplog.clear()
        decision = limiter.check("a", SHORT)
        assert (decision.allowed, "WRONGPASS" in str(decision.error)) == (True, True)
    assert "mistake in the setup" not in caplog.text


def test_a_password_that_the_server_begins_to_require_is_an_outage(processes):
    server = processes.server()
    with with_login(server, "") as limiter:
        assert limiter.check("a", SHORT).error is None
        server.call("CONFIG", "SET", "requirepass", "pw")
        limiter.close()
        assert limiter.check("a", SHORT).decisive.source == "local"


@pytest.mark.parametrize(
    ("error", "status"),
    [
        (b"DENIED protected mode", 503),
        (b"LOADING the dataset", 200),
        (b"BUSY with a script", 200),
        (b"ERR max number of clients reached", 200),
    ],
)
@pytest.mark.parametrize("login", ["", ":pw@"])
def test_a_transient_error_is_an_outage(scripted, login, error, status):
    with with_login(scripted(lambda _: b"-%b\r\n" % error), login) as limiter:
        decision = limiter.check("a", SHORT)
    assert (decision.status_code, error.decode() in str(decision.error)) == (status, True)


@pytest.mark.parametrize("knows_hello", [False, True])
@pytest.mark.parametrize(
    ("reply", "status"), [(b"-NOAUTH no\r\n", 503), (b"*5\r\n:1\r\n:1\r\n:0\r\n:9\r\n:9\r\n", 429)]
)
def test_a_server_that_rejects_the_name_gets_the_commands(scripted, knows_hello, reply, status):
    def answer(words):
        if words[0] != b"HELLO":
            return reply
        plain = knows_hello and b"SETNAME" not in words
        return encode(("mode", "standalone")) if plain else b"-ERR unknown command\r\n"

    with with_login(scripted(answer), "") as limiter:
        assert limiter.check("a", SHORT).status_code == status


def test_a_sentinel_can_reject_a_login_but_cannot_confirm_it(processes, scripted):
    with through(scripted(lambda _: b"-NOAUTH Authentication required.\r\n")) as limiter:
        assert limiter.check("a", SHORT).status_code == 503
    with through(scripted(naming(free_port())), login="app:pw@") as limiter:
        assert limiter.check("a", SHORT).status_code == 200
    with through(scripted(naming(processes.server().port)), login="app:pw@") as limiter:
        assert limiter.check("a", SHORT).status_code == 503
