"""The cases of middleware.json, in every framework, on its real server and behind a real nginx."""

import http.client
import json
import re
import time
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
from servers import LONG, ROOT, Processes, certificate, free_port, tool

FILE = json.loads((ROOT / "clients/testdata/middleware.json").read_text())
UVICORN, GUNICORN = "uvicorn nginx_app:app", "gunicorn nginx_app:app --threads 16"
FRAMEWORKS = {
    "asgi": UVICORN,
    "fastapi": UVICORN,
    "wsgi": GUNICORN,
    "flask": GUNICORN,
    "flask blueprint": GUNICORN,
    "django view": GUNICORN,
    "django view asgi": UVICORN,
    "django middleware": GUNICORN,
    "django middleware asgi": UVICORN,
    "drf": GUNICORN,
}
WITH_WEBSOCKETS = "asgi", "fastapi"
UPGRADE = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
}
UNTIL = 10  # seconds, which is less than a background task takes


@pytest.fixture(scope="module")
def stores(program, tmp_path_factory):
    """The main server, and the URL for each value of a case's `server`."""
    folder = tmp_path_factory.mktemp("stores")
    (folder / "policies.conf").write_text("\n".join(FILE["policy_file"]))
    cert, key = certificate(folder)
    tls_port, redis_port = free_port(), free_port()
    with Processes(program, folder) as processes:
        tls = ["--tls-port", tls_port, "--tls-cert-file", cert, "--tls-key-file", key]
        tls += ["--tls-auth-clients", "no"]
        main = processes.server("--policy-file", folder / "policies.conf", *tls)
        main.call("ACL", "SETUSER", "limited", *FILE["limited_user"].split())
        redis = [tool("redis-server"), "--bind", "127.0.0.1", "--port", redis_port, "--save", ""]
        urls = {
            "": main.url,
            "no policies": processes.server("--policy-file", "").url,
            "no permission": main.url.replace("//", "//limited:secret@"),
            "wrong password": main.url.replace("//", "//limited:wrong@"),
            "redis": processes.start(redis, redis_port, cwd=folder).url,
            "TLS to a plain port": main.url.replace("redis:", "rediss:"),
            "plain to a TLS port": f"redis://127.0.0.1:{tls_port}",
            "unknown certificate": f"rediss://127.0.0.1:{tls_port}",
            "down": f"redis://127.0.0.1:{free_port()}",
        }
        yield main, urls


def deploy(processes, stores, framework, proxy_address="127.0.0.9"):
    main, urls = stores
    main.call("FLUSHALL")
    port, log = free_port(), processes.folder / "log"
    urls = json.dumps(urls | {"web server": f"redis://127.0.0.1:{port}"})
    environment = {"FRAMEWORK": framework, "URLS": urls, "LOG": str(log)}
    app = processes.application(FRAMEWORKS[framework], ROOT / "clients/python/tests", **environment)
    processes.nginx(app, port, proxy_address)
    return SimpleNamespace(framework=framework, nginx=port, direct=app.port, log=log)


@pytest.fixture(scope="module", params=FRAMEWORKS)
def site(request, program, stores, tmp_path_factory):
    with Processes(program, tmp_path_factory.mktemp("site")) as processes:
        yield deploy(processes, stores, request.param)


def get(port, visitor, path, headers, held):
    """Return the response. With `held`, a successful one's connection stays open in that."""
    source = f"127.0.1.{visitor}", 0
    with ExitStack() as stack:
        connection = http.client.HTTPConnection("127.0.0.1", port, LONG, source)
        stack.callback(connection.close)
        connection.request("GET", path, headers=headers)
        response = stack.enter_context(connection.getresponse())
        if held and response.status < 400:
            held.push(stack.pop_all())
        else:
            response.body = response.read().decode()
    return response


def take_step(site, step, path, upgrade, held):
    port = site.direct if step.get("direct") else site.nginx
    request = path, step.get("send", {}) | upgrade, held if step.get("hold") else None
    deadline = time.monotonic() + (UNTIL if step.get("until") else 0)
    while True:
        responses = [get(port, visitor, *request) for visitor in step["visitors"]]
        statuses = [response.status for response in responses]
        if statuses == step["statuses"] or time.monotonic() >= deadline:
            break
        time.sleep(0.02)
    assert statuses == step["statuses"], step
    last = responses[-1]
    for name, pattern in step.get("headers", {}).items():
        assert re.fullmatch(pattern, last.getheader(name, "")), (name, last.getheader(name))
    assert [name for name in step.get("lacks", ()) if name in last.headers] == []
    assert "body" not in step or re.search(step["body"], last.body), last.body


@pytest.mark.parametrize(
    "number", range(len(FILE["cases"])), ids=[case["about"] for case in FILE["cases"]]
)
def test_case(site, number):
    case = FILE["cases"][number]
    upgrade = UPGRADE if case.get("handler") == "socket" else {}
    if upgrade and site.framework not in WITH_WEBSOCKETS:
        return  # the file leaves these out for such a framework
    earlier = len(site.log.read_text()) if site.log.exists() else 0
    with ExitStack() as held:
        for step in case["steps"]:
            if step.get("hang_up"):
                held.close()
                continue
            take_step(site, step, f"/{number}", upgrade, held)
            logged = site.log.read_text()[earlier:]
            assert re.search(step.get("log", ""), logged, re.IGNORECASE), logged


@pytest.mark.parametrize("framework", ["asgi", "fastapi", "django view asgi"])
def test_a_proxy_that_uvicorn_trusts_needs_no_list(processes, stores, framework):
    site = deploy(processes, stores, framework, proxy_address="127.0.0.1")
    # The visitors' addresses are not public, and the header that names them is still there.
    step = {"visitors": [1, 2, 3, 1, 1], "statuses": [200, 200, 200, 200, 429]}
    take_step(site, step, "/0", {}, None)
    forged = {"visitors": [1], "send": {"X-Forwarded-For": "203.0.113.7"}, "statuses": [429]}
    take_step(site, forged, "/0", {}, None)
    assert "cellserver" not in site.log.read_text()
