import os
import subprocess
from pathlib import Path

import pytest
from network import Network
from servers import LONG, ROOT, Processes

from cellserver import Limiter


@pytest.fixture(scope="session")
def program(tmp_path_factory):
    if folder := os.environ.get("CELLSERVER_PROGRAMS"):
        return Path(folder, "cellserver")
    path = tmp_path_factory.mktemp("programs") / "cellserver"
    subprocess.run(["go", "build", "-o", path, "./cmd/cellserver"], cwd=ROOT, check=True)
    return path


@pytest.fixture
def processes(program, tmp_path):
    with Processes(program, tmp_path) as processes:
        yield processes


@pytest.fixture(scope="session")
def server(program, tmp_path_factory):
    """A server for all tests that leave it running."""
    with Processes(program, tmp_path_factory.mktemp("server")) as processes:
        yield processes.server()


@pytest.fixture
def limiter(server):
    server.call("FLUSHALL")
    with Limiter(server.url, timeout=LONG) as limiter:
        yield limiter


@pytest.fixture
def network(server):
    server.call("FLUSHALL")
    with Network(server.port) as network:
        yield network


@pytest.fixture
def dropped():
    return []


@pytest.fixture
def unreachable(tmp_path):
    """A limiter whose store was never there."""
    with Limiter(f"unix://{tmp_path}/none", timeout=LONG) as limiter:
        yield limiter
