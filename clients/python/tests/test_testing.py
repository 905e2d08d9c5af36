"""The fixture for an application's tests, in runs of pytest of their own."""

import os
import re
import socket
import subprocess
import sys

import pytest
from servers import LONG, ROOT, eventually, free_port

from cellserver import Limiter, _test_process
from cellserver.testing import Server, server_fixture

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
