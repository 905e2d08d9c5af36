"""Runs the examples of docs/start/python.md, with the wheel and outside the checkout."""

import re
import subprocess
import sys

import pytest
from servers import LONG, ROOT

import cellserver

PAGE = (ROOT / "docs/start/python.md").read_text()
EXAMPLES = {
    name: (command, code)
    for name, command, code in re.findall(r"```python\n# (\w+\.py):? ?(.*?)\n(.*?)```", PAGE, re.S)
}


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
def example(installed, processes, tmp_path, monkeypatch):
    """Write the examples to files, for a store of the test's own and a busy machine."""
    url = processes.server().url
    for name, (_, code) in EXAMPLES.items():
        code = code.replace('"redis://127.0.0.1:6379"', f'"{url}", timeout={LONG}')
        (tmp_path / name).write_text(code)
    monkeypatch.setenv("PYTHONPATH", str(installed))
    return lambda name: processes.application(
        EXAMPLES[name][0].replace("--workers 4", "--workers 1"), tmp_path
    )


def python(folder, *arguments):
    return subprocess.check_output([sys.executable, *arguments], cwd=folder, text=True)


def until_refused(app, *request):
    for admitted in range(500):
        if (response := app.request(*request)).status == 429:
            assert "Retry-After" in response.headers
            return admitted
    pytest.fail("no request was refused")


def test_every_example_has_a_test():
    assert list(EXAMPLES) == ["app.py", "routes.py", "shop.py", "throttles.py", "budget.py"]
    assert PAGE.count("```python") == len(EXAMPLES)


def test_the_wheel(installed, example, tmp_path):
    version = (ROOT / "internal/version/doc.go").read_text()
    assert f'Number = "{cellserver.__version__}"' in version
    assert (installed / "cellserver/py.typed").exists()
    code = "import sys, cellserver.asgi, cellserver.wsgi; print(cellserver.__file__, *sys.modules)"
    path, *modules = python(tmp_path, "-c", code).split()
    assert path.startswith(str(installed))
    assert not {"fastapi", "starlette", "django", "flask"} & set(modules)


def test_asgi(example):
    assert until_refused(example("app.py")) >= 20  # the bucket refills meanwhile


def test_fastapi(example):
    app = example("routes.py")
    assert [until_refused(app, path, "POST") for path in ("/login", "/export")] == [5, 3]


def test_flask(example):
    assert until_refused(example("shop.py")) == 50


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
    print([view(request()).status_code for _ in range(52)].count(200))
"""
    assert python(tmp_path, "-c", code).split() == ["50"] * 3


def test_checks_and_charges(example, tmp_path):
    printed = re.findall(r"^print.*  # (.*)", EXAMPLES["budget.py"][1], re.M)
    assert python(tmp_path, "budget.py").splitlines() == printed
