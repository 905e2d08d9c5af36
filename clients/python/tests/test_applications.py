"""Real applications under uvicorn and gunicorn, with several workers."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import eventually

COMMANDS = [
    "uvicorn applications:fastapi --factory --workers 2 --timeout-worker-healthcheck 600",
    "gunicorn applications:flask() --workers 2 --preload",
    "gunicorn applications:django() --workers 2 --threads 4 --preload",
]


def test_all_workers_admit_exactly_the_limit_over_a_failover(processes):
    master, replica = processes.cluster(1)
    apps = [processes.application(c, Path(__file__).parent, STORE=master.url) for c in COMMANDS]
    for app in apps:  # wait for its second worker
        first = int(app.request("/free").body)
        eventually(lambda app=app, first=first: int(app.request("/free").body) != first)

    statuses, workers = Counter(), set()

    def request(i):
        if i == 60:
            replica.call("CLUSTER", "FAILOVER")
        if i == 120:
            eventually(lambda: replica.call("ROLE")[0] == "master")
        return apps[i % len(apps)].request("/limited")

    def round_of(numbers):
        with ThreadPoolExecutor(12) as pool:
            for response in pool.map(request, numbers):
                statuses[response.status] += 1
                if response.status == 200:
                    workers.add(response.body)
                if response.status == 429:
                    assert int(response.headers["Retry-After"]) > 50000
                    assert response.headers["RateLimit-Policy"] == '"api";q=150;w=8640000'
        return statuses[429] >= 30

    round_of(range(121))
    eventually(lambda: round_of(range(60)))
    assert statuses[200] == 150
    assert statuses.keys() <= {200, 429, 503}
    assert len(workers) > len(apps)


def test_a_stopped_store_delays_no_unlimited_route(processes):
    store = processes.server()
    command = "uvicorn applications:fastapi --factory"
    app = processes.application(command, Path(__file__).parent, STORE=store.url)
    assert app.request("/limited").status == 200
    store.pause()
    with ThreadPoolExecutor(4) as pool:
        waiting = [pool.submit(app.request, "/limited") for _ in range(4)]
        assert {app.request("/free").status for _ in range(50)} == {200}
        assert not any(request.done() for request in waiting)
        store.resume()
        assert {request.result().status for request in waiting} == {200}
