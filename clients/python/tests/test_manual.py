"""Runs and type-checks the manual's Python examples, with the wheel and outside the checkout."""

import http.client
import os
import re
import shutil
import subprocess
import sys
from contextlib import closing

import pytest
from servers import LONG, ROOT, eventually

import cellserver

PAGES = [
    "clients/python/README.md",
    "docs/start/python.md",
    "docs/reference/python.md",
    "docs/how-to/budgets.md",
    "docs/how-to/logins.md",
]
BLOCKS = [
    block
    for page in PAGES
    for block in re.findall(r"```python\n(.*?)```", (ROOT / page).read_text(), re.S)
]
# An example's first line names its file, and the command that starts it.
EXAMPLES = {
    match[1]: (match[2], block)
    for block in BLOCKS
    if (match := re.match(r"# (\w+\.py):? ?(.*)", block))
}
# The start page's second block has no file of its own: it replaces a line of app.py.
[BY_USER] = [block for block in BLOCKS if "demo-key" in block]
EXAMPLES["by_user.py"] = (
    "uvicorn by_user:app",
    re.sub(r"app\.add_middleware.*\n", BY_USER, EXAMPLES["app.py"][1]),
)
SCRIPTS = [name for name, (command, _) in EXAMPLES.items() if command.startswith("python ")]
ORIGIN = {"Origin": "https://app.example"}
# The manual describes this use without an example.
UNITTEST = """
import unittest

from app import limiter
from cellserver.testing import ServerContext

class Login(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.enterContext(ServerContext("policies.conf", limiter))

    def test_the_limit_ends(self) -> None:
        self.assertTrue(limiter.check("alice", "login", cost=5))
        self.server.advance(15 * 60)
        self.assertTrue(limiter.check("alice", "login"))
"""


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    folder = tmp_path_factory.mktemp("installed")
    pip = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check"]
    offline = ["--no-deps", "--no-index", "--no-build-isolation"]
    subprocess.run([*pip, "wheel", *offline, "-w", folder, ROOT / "clients/python"], check=True)
    wheel = folder / f"cellserver-{cellserver.__version__}-py3-none-any.whl"
    subprocess.run([*pip, "install", *offline, "--target", folder, wheel], check=True)
    return folder


@pytest.fixture
def store(processes):
    return processes.server()


@pytest.fixture
def example(installed, processes, store, tmp_path, monkeypatch):
    """Write the examples to files, for a store of the test's own and a busy machine."""
    for name, (_, code) in EXAMPLES.items():
        code = code.replace('"redis://127.0.0.1:6379"', f'"{store.url}", timeout={LONG}')
        (tmp_path / name).write_text(code)
    monkeypatch.setenv("PYTHONPATH", str(installed))
    return lambda name: processes.application(
        EXAMPLES[name][0].replace("--workers 4", "--workers 1"), tmp_path
    )


def python(folder, *arguments):
    done = subprocess.run([sys.executable, *arguments], cwd=folder, text=True, capture_output=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_git_url_installs_the_package(tmp_path):
    clone = tmp_path / "clone"
    shutil.copytree(ROOT / "clients/python", clone / "clients/python")
    commit = "git -c user.name=test -c user.email=test@example.com commit -qm test"
    subprocess.run(f"git init -q && git add . && {commit}", shell=True, cwd=clone, check=True)
    [url] = re.findall(r'pip install "(git\+.*)"', (ROOT / "clients/python/README.md").read_text())
    install = ["-m", "pip", "install", "--no-index", "--no-build-isolation", "--target", "site"]
    python(tmp_path, *install, url.replace("/path/to/clone", str(clone)))
    assert (tmp_path / "site/cellserver/asgi.py").exists()


def until_refused(app, *request):
    for admitted in range(500):
        if (response := app.request(*request)).status == 429:
            assert "Retry-After" in response.headers
            return admitted
    pytest.fail("no request was refused")


def test_every_example_has_a_test():
    assert len(EXAMPLES) == len(BLOCKS)
    others = "readme app routes shop views throttles story stream test_app by_user".split()
    assert set(EXAMPLES) == {*SCRIPTS, *(f"{name}.py" for name in others)}


def test_the_examples_pass_mypy(example, tmp_path):
    python(tmp_path, "-m", "mypy", "--strict", "--cache-dir", f"{sys.prefix}/mypy-examples", ".")


def test_the_wheel(installed, example, tmp_path):
    version = (ROOT / "internal/version/doc.go").read_text()
    assert f'Number = "{cellserver.__version__}"' in version
    assert (installed / "cellserver/py.typed").exists()
    assert "# readme.py" in next(installed.glob("*.dist-info/METADATA")).read_text()
    code = "import sys, cellserver.asgi, cellserver.wsgi; print(cellserver.__file__, *sys.modules)"
    path, *modules = python(tmp_path, "-c", code).split()
    assert path.startswith(str(installed))
    assert not {"fastapi", "starlette", "django", "flask", "pytest"} & set(modules)


@pytest.mark.parametrize("name", ["readme.py", "app.py"])
def test_asgi(example, name):
    assert until_refused(example(name)) >= 20  # the bucket refills meanwhile


def test_counting_by_user(example, store):
    app, address = example("by_user.py"), "203.0.113.7"
    forwarded = {"X-Forwarded-For": address}  # uvicorn trusts a proxy on this machine
    keys = [{"X-API-Key": "demo-key"}, {"X-API-Key": "made-up"}, {}]
    for spent, want in ("user:42", [429, 200, 200]), (address, [429, 429, 429]):
        store.call("CL.DEBIT", f"rl:{{{spent}}}:api:100/1m", 19, 100, 60, 1000)
        assert [app.request(headers=forwarded | key).status for key in keys] == want


def test_the_start_page_reports_a_proxy_on_another_machine(example, monkeypatch):
    monkeypatch.setenv("FORWARDED_ALLOW_IPS", "")
    app, forwarded = example("by_user.py"), {"X-Forwarded-For": "203.0.113.7"}
    keys = [{"X-API-Key": "demo-key"}, {}]
    assert [app.request(headers=forwarded | key).status for key in keys] == [200, 503]


@pytest.mark.parametrize("name", ["routes.py", "shop.py"])
def test_a_view_within_a_limited_application_with_cors(example, name):
    app = example(name)
    assert until_refused(app, "/export", "POST") == 3
    preflight = ORIGIN | {"Access-Control-Request-Method": "GET"}
    assert app.request("/export", "OPTIONS", preflight).status == 200
    assert until_refused(app) == 46
    refusal = app.request(headers=ORIGIN)
    assert "Access-Control-Allow-Origin" in refusal.headers
    assert "Retry-After" in refusal.headers["Access-Control-Expose-Headers"]


def test_a_streamed_budget(example, store):
    app, body, cost = example("story.py"), b"Hello world", 52
    response = app.request("/chat", "POST")
    assert (response.body, response.headers["X-RateLimit-Remaining"]) == (body, "998000")
    with cellserver.Limiter(store.url, timeout=LONG) as limiter:
        eventually(
            lambda: limiter.check("acme", "tokens", cost=0).limits[0].remaining == 10**6 - cost
        )
        limiter.charge("acme", "tokens", 998_000)
    assert until_refused(app, "/chat", "POST") == 0


def test_sigterm_in_the_middle_of_a_stream(example, processes, store, tmp_path):
    command, path = EXAMPLES["stream.py"][0], tmp_path / "stream.py"
    patient = f"from cellserver import _outbox\n_outbox._CLOSE_TIMEOUT = {LONG}\n"
    path.write_text(patient + path.read_text().replace("range(100)", "range(10**6)"))
    app = processes.application(command.replace("shutdown 5", "shutdown 1"), tmp_path)
    with closing(http.client.HTTPConnection("127.0.0.1", app.port, timeout=LONG)) as client:
        client.request("POST", "/chat")
        response = client.getresponse()
        assert response.read(5) == b"word\n"
        assert (store.used("acme", "tokens"), store.used("{acme}alice", "streams")) == (2000, 1)
        app.process.terminate()
        with pytest.raises(http.client.IncompleteRead) as cut_off:
            response.read()
    app.process.wait()
    words = 1 + cut_off.value.partial.count(b"word")
    assert (store.used("acme", "tokens"), store.used("{acme}alice", "streams")) == (10 * words, 0)


def test_an_applications_own_test(example, program, store, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(program.parent), prepend=os.pathsep)
    (tmp_path / "policies.conf").write_text((ROOT / "deploy/policies.conf").read_text())
    assert "1 passed" in python(tmp_path, "-m", *EXAMPLES["test_app.py"][0].split())
    (tmp_path / "tests.py").write_text(UNITTEST)
    python(tmp_path, "-m", "unittest", "tests.Login.test_the_limit_ends")
    assert store.call("DBSIZE") == 0


def test_django(example, tmp_path):
    code = """
import django, django.conf
django.conf.settings.configure(
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    MIDDLEWARE=["views.SiteLimit", "__main__.authentication"],
    ROOT_URLCONF="__main__",
    ALLOWED_HOSTS=["*"],
)
django.setup()
import views
from django.contrib.auth.models import AnonymousUser, User
from django.test import Client
urlpatterns = [django.urls.path("", views.export)]
authentication = lambda view: lambda request: setattr(request, "user", user) or view(request)
for user in AnonymousUser(), User(pk=1), User(pk=2):
    print([Client().get("/").status_code for _ in range(24)].count(200))
"""
    assert python(tmp_path, "-c", code).split() == ["3", "3", "2"]


def test_drf(example, tmp_path):
    code = """
import django, django.conf
django.conf.settings.configure(
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    REST_FRAMEWORK={"DEFAULT_THROTTLE_CLASSES": ["throttles.ApiThrottle"]},
)
django.setup()
from django.contrib.auth.models import User
from rest_framework import decorators, response, test
view = decorators.api_view()(lambda request: response.Response())
for user in None, User(pk=1), User(pk=2):
    request = lambda: test.force_authenticate(r := test.APIRequestFactory().get("/"), user) or r
    replies = [view(request()) for _ in range(52)]
    print([r.status_code for r in replies].count(200), "month" in replies[0]["RateLimit-Policy"])
"""
    assert python(tmp_path, "-c", code).splitlines() == ["50 False", "50 True", "50 True"]


@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script_prints_what_its_comments_say(example, tmp_path, name):
    printed = re.findall(r"^ *print.*  # (.*)", EXAMPLES[name][1], re.M)
    assert printed
    assert python(tmp_path, name).splitlines() == printed
