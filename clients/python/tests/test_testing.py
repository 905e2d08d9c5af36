"""The fixture for an application's tests, in runs of pytest of their own."""

import json
import os
import re
import socket
import subprocess
import sys
import time
from datetime import timedelta

import pytest
from freezegun import freeze_time
from servers import LONG, ROOT, eventually, free_port

from cellserver import Limit, Limiter, _test_process
from cellserver._process import start_thread
from cellserver.testing import Server, ServerContext, server_fixture

CASES = json.loads((ROOT / "clients/testdata/helpers.json").read_text())

APPLICATION = """
import multiprocessing, os, flask, pytest
from cellserver import Limit, Limiter, Policy
from cellserver.flask import limit_requests
from cellserver.testing import server_fixture

seen, ONCE = [], Limit("once", "1/100d")
limiter, offline = Limiter("unix://" + os.path.abspath("none"), on_decision=seen.append), Limiter()
app = flask.Flask(__name__)
limit_requests(app, limiter, "login", key=lambda request: "alice")
server = server_fixture("policies.conf", limiter, offline)
"""


@pytest.fixture
def run(program, tmp_path, monkeypatch):
    def run(tests, *options):
        (tmp_path / "test_app.py").write_text(APPLICATION + tests)
        command = [sys.executable, "-m", "pytest", "-q", "-Werror", *options]
        done = subprocess.run(command, cwd=tmp_path, text=True, capture_output=True, timeout=LONG)
        eventually(lambda: not list(tmp_path.glob("cellserver-*")))
        return done.stdout + done.stderr

    (tmp_path / "policies.conf").write_text((ROOT / "deploy/policies.conf").read_text())
    monkeypatch.setenv("PATH", str(program.parent), prepend=os.pathsep)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("COLUMNS", "300")
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    return run


def test_learning_a_policy_fails_no_test(run):
    assert "\n2 passed in" in run("""
def test_without_the_permission(server):
    server.command("ACL", "SETUSER", "default", "-cl.charge")
    assert limiter.check("a", "api:pro") and limiter.reset("a", "api")

def test_with_a_limiter_of_its_own(server):
    server.command("CL.ASSIGN", "a", "EXEMPT")
    with Limiter(server.url, timeout=30) as own, own.reserve("a", "streams", "api:pro"):
        pass
""")


def test_each_test_starts_afresh_and_the_limiters_are_restored(run):
    assert "\n3 passed in" in run("""
def setup_module():
    assert offline.check("a", ONCE)

@pytest.mark.parametrize("again", range(2))
def test_login(server, again):
    seen.clear()
    assert [app.test_client().get().status_code for _ in range(6)] == [404] * 5 + [429]
    assert len(seen) == 6
    limiter.close()  # as a lifespan function does
    assert limiter.check("a", ONCE, "api:PRO", "login:pro") and not offline.check("a", ONCE)
    assert server.command("CL.ASSIGN", "a", "BLOCK") == "OK"
    assert server.limiter.check("a", "api").blocked

bare = server_fixture(None, autouse=False)

def test_without_a_file(bare):
    assert bare.limiter.check("a", ONCE) and limiter.check("a", ONCE)

def teardown_module():
    assert "none" in str(limiter.check("a", ONCE).error)
    assert not offline.check("a", ONCE)
""")


def test_a_mistake_fails_its_own_test(run):
    mistakes = {
        "limiter.check('a', Policy('apii', fallback='open'))": "unknown policy 'apii'",
        "Limiter(server.url, timeout=60).check('a', Policy('apii', fallback='open'))": "'apii'",
        "offline.check('a', 'api', 'apii')": "unknown policy 'apii'",
        "limiter.charge('a', 'token', 5)": "unknown policy 'token'",
        "limiter.reset('a', 'logon')": "unknown policy 'logon'",
        "limiter.charge('a', 'tokens:por', 5)": "unknown plan 'por'",
        "server.limiter.wait('a', 'api:por')": "unknown plan 'por'",
        "test_0.open = limiter.reserve('a', 'tokens:por').take()": "unknown plan 'por'",
        "server.command('CL.CHECK', 'a', 'api:por', 1)": "an unknown plan",
        "server.command('CL.ASSIGN', 'a', 'PLAN', 'por')": "unknown plan 'por'",
        "limiter.check('a', 'streams')": "did not decide on 'streams'",
        "with multiprocessing.get_context('spawn').Pool(1) as pool:"
        " pool.apply(limiter.check, ('a', 'apii'))": "unknown policy 'apii'",
    }
    tests = [f"def test_{i}(server):\n {code}\n" for i, code in enumerate([*mistakes, "pass"])]
    output = run("".join(tests))
    for i, culprit in enumerate(mistakes.values()):
        assert re.search(f"FAILED test_app.py::test_{i} .*{culprit}", output), output
    assert f"{len(mistakes)} failed, 1 passed in" in output


def test_a_killed_runner_leaves_no_server(run):
    code = """
def test(server):
    print(server.command("INFO", "server"), flush=True)
    os.kill(os.getpid(), 9)
"""
    state = ["ps", "-o", "stat=", "-p", re.search(r"process_id:(\d+)", run(code, "-s"))[1]]
    eventually(lambda: subprocess.run(state, capture_output=True).stdout[:1] in (b"", b"Z"))


def test_why_a_server_does_not_start(run, tmp_path, monkeypatch):
    (tmp_path / "policies.conf").write_text("api minute 100/fortnight\n")
    assert "fortnight" in run("def test(): pass")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(RuntimeError, match="go install"):
        _test_process.ServerProcess(None)


def test_a_port_that_was_taken_meanwhile(run, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        ports = [free_port(), taken.getsockname()[1]]
        monkeypatch.setattr(_test_process, "_free_port", ports.pop)
        process = _test_process.ServerProcess(None)
        process.stop()
    assert (ports, process.running) == ([], False)


def test_faulty_arguments(server):
    for arguments in [Limiter()], ["policies.conf", server.url]:
        with pytest.raises(TypeError, match="policy file"):
            server_fixture(*arguments)
    for words in [], [["PING"]]:
        with pytest.raises(TypeError, match="words"):
            Server(server.url).command(*words)


@pytest.fixture
def context(program, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(program.parent), prepend=os.pathsep)
    (tmp_path / "shared.conf").write_text("\n".join(CASES["policy_file"]) + "\n")
    yield ServerContext(tmp_path / "shared.conf")
    _test_process._stop_idle()


def test_time_passes_for_one_test(context):
    with context as server:
        for step in CASES["time"]:
            server.advance(step["advance_ms"] / 1000)
            got = [server.limiter.check("a", step["policy"]).allowed for _ in step["allowed"]]
            assert got == step["allowed"], step
        for faulty in -1, float("nan"), "1h", timedelta(days=10**6):
            with pytest.raises((TypeError, ValueError, RuntimeError), match="the time must be"):
                server.advance(faulty)
    with context as server:
        assert int(server.command("TIME")[0]) == pytest.approx(time.time(), abs=600)


@pytest.mark.parametrize("stop", [Server.stop_clock, lambda s: s.command("debug", b"stop-clock")])
def test_a_stopped_clock_gives_exact_counts_for_one_test(context, stop):
    with context as server:
        stop(server)
        for step in CASES["stopped"]:
            if step["advance_ms"]:
                server.advance(step["advance_ms"] / 1000)
            got = [server.limiter.check("a", step["policy"]).allowed for _ in range(step["calls"])]
            assert got.count(True) == step["allowed"], step
    with context as server:
        stop(server)  # without `advance`, which would replace the server too
    with context as server:
        assert server.limiter.check("a", "fast", cost=20)
        eventually(lambda: server.limiter.check("a", "fast"))


def test_any_rejected_call_fails_a_test_unless_the_test_was_told(context):
    for case in CASES["rejected"]:
        words = case["command"].split()
        with (
            pytest.raises(AssertionError, match=case["text"]),
            context as server,
            pytest.raises(RuntimeError),
        ):
            Server(server.url).command(*words)
        with context as server, pytest.raises(RuntimeError, match=case["text"]):
            server.command(*words)


def test_a_changed_file_takes_effect_and_blocks_nest(context, tmp_path):
    with context as outer, context as inner:
        assert outer.limiter.check("a", "exports")
        assert inner.limiter.check("a", "exports")
    (tmp_path / "shared.conf").write_text("exports month 7/month\n")
    with context as server:
        assert server.limiter.check("a", "exports").decisive.remaining == 6


@pytest.mark.parametrize("day", ["2020-01-01", "2100-01-01"])
def test_under_freezegun(context, day):
    budget = Limit("budget", "100000/3650d window", cost=2000)
    with freeze_time(day), context as server:
        for _ in range(5):
            with server.limiter.reserve("a", "jobs", budget) as reservation:
                reservation.add(5)
            server.limiter.wait("a", Limit("paced", "50/1s burst 1"))
        assert server.limiter.check("a", budget, cost=0).decisive.remaining == 100000 - 25
        seen = []
        start_thread(lambda: seen.append(time.time())).join()
        assert seen == [time.time()]


def test_fixtures_with_a_wider_scope_use_the_server(run):
    output = run("""
@pytest.fixture(scope="module")
def signed_in():
    assert limiter.check("a", "login").error is None
    yield
    assert limiter.check("a", "login").error is None

@pytest.fixture(scope="session")
def mistyped():
    limiter.check("a", "logon")

def test_right(signed_in):
    assert limiter.check("a", "login").decisive.remaining == 4

def test_wrong(mistyped): pass
""")
    assert re.search("ERROR test_app.py::test_wrong .*unknown policy 'logon'", output), output
    assert "1 passed, 1 error in" in output


def test_a_wider_fixture_may_write_the_policy_file(run, tmp_path):
    (tmp_path / "policies.conf").rename(tmp_path / "template")
    assert "1 passed in" in run("""
@pytest.fixture(scope="session", autouse=True)
def policies():
    os.rename("template", "policies.conf")

def test():
    assert limiter.check("a", "login")
""")


def test_in_a_project_by_djangos_generator(run, tmp_path):
    def python(*words):
        command = [sys.executable, *words]
        return subprocess.run(command, cwd=tmp_path, text=True, capture_output=True, timeout=LONG)

    python("-m", "django", "startproject", "shop", ".").check_returncode()
    (tmp_path / "pytest.py").write_text("raise ImportError")
    (tmp_path / "shop/urls.py").write_text("""
from django import http, urls
from cellserver import Limiter
from cellserver.django import rate_limit
limiter = Limiter("unix:///none")
limited = rate_limit(limiter, lambda request: request.GET["policy"])
urlpatterns = [urls.path("", limited(lambda request: http.HttpResponse()))]
""")
    (tmp_path / "shop/tests.py").write_text("""
from django.test import TestCase
from cellserver.testing import ServerContext
from .urls import limiter

class Login(TestCase):
    def setUp(self):
        self.server = self.enterContext(ServerContext("policies.conf", limiter))

    def test(self):
        for _ in range(2):
            got = [self.client.get("/?policy=login").status_code for _ in range(6)]
            self.assertEqual(got, [200] * 5 + [429])
            self.server.advance(86400)

class Again(Login): pass

class Mistyped(Login):
    def test(self):
        self.client.get("/?policy=logon")
""")
    passed = python("manage.py", "test", "--parallel", "2", "-k", "Login", "-k", "Again")
    assert re.search(r"Ran 2 tests.*\s+OK", passed.stderr), passed.stderr
    failed = python("manage.py", "test", "-k", "Mistyped").stderr
    assert re.search("(?s)AssertionError: .*unknown policy 'logon'.*failures=1", failed), failed
    eventually(lambda: not list(tmp_path.glob("cellserver-*")))
