"""Runs the program `cellserver` for an application's tests."""

import atexit
import os
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from ._process import uptime

TIMEOUT = 30.0  # seconds, which a busy machine does not reach

_PORT_TRIES = 5  # a parallel runner can take a free port before the server does
_MAX_IDLE = 8  # servers that wait for the next test with their policy file

# The watchdog's input ends when this process does, even by SIGKILL.
_WATCHDOG = 'read _; kill -9 "$1"; command -p rm -rf "$2"'

_NOT_FOUND = (
    "cellserver is not on the PATH. Run `go install ./cmd/cellserver` in a clone of its repository,"
    " and add `$(go env GOPATH)/bin` to the PATH. docs/start/install.md there has other ways."
)


class ServerProcess:
    """A server on a free loopback port, in a temporary folder. It raises if it cannot start."""

    def __init__(self, policy_file: Path | None, port: int = 0) -> None:
        if not (program := shutil.which("cellserver")):
            raise RuntimeError(_NOT_FOUND)
        command = [program, "--bind", "127.0.0.1", "--save", "", "--shards", "1"]
        command += ["--test-mode", "yes", "--enable-debug-command", "local"]
        if policy_file:
            command += ["--policy-file", str(policy_file)]
        self.policies = _read(policy_file)
        for _ in range(_PORT_TRIES):
            with ExitStack() as stack:
                self._start(command, port or _free_port(), stack)
                if self._becomes_ready():
                    self.stop = stack.pop_all().close
                    return
                log = self._log()
            if "address already in use" not in log.lower():
                break
            port = 0
        raise RuntimeError(f"cellserver did not start:\n{log}")

    @property
    def running(self) -> bool:
        return self._process.poll() is None

    def _start(self, command: list[str], port: int, stack: ExitStack) -> None:
        # TemporaryDirectory would also be removed at the exit of a child that a test has forked.
        self.folder = Path(tempfile.mkdtemp(prefix="cellserver-"))
        stack.callback(shutil.rmtree, self.folder, ignore_errors=True)
        self.port = port
        command = [*command, "--port", str(self.port), "--dir", str(self.folder)]
        self._process = self._spawn(command, stack)
        pid = str(self._process.pid)
        self._spawn(["/bin/sh", "-c", _WATCHDOG, "watchdog", pid, str(self.folder)], stack)

    def _spawn(self, command: list[str], stack: ExitStack) -> subprocess.Popen[bytes]:
        """A session of its own keeps Ctrl-C in a debugger from ending the process."""
        with (self.folder / "log").open("ab") as log:
            process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True
            )
        stack.enter_context(process)
        stack.callback(process.kill)
        return process

    def _becomes_ready(self) -> bool:
        """Go by the log, since whatever answers on the port could be another runner's server."""
        deadline = uptime() + TIMEOUT
        while self.running and uptime() < deadline:
            if "Ready to accept connections" in self._log():
                return True
            time.sleep(0.005)
        return False

    def _log(self) -> str:
        return (self.folder / "log").read_text(errors="replace")


# By the ID of the process that has started them, since a runner may fork, and by policy file.
_idle: dict[int, dict[Path | None, ServerProcess]] = {}


@contextmanager
def borrow_process(policy_file: Path | None) -> Iterator[ServerProcess]:
    """Yield a server that nobody else uses. Tests share it one after the other, to save its start.

    If it must be replaced, the next one gets its port, since an application may have kept the URL.
    """
    idle = _idle.setdefault(os.getpid(), {})
    process = idle.pop(policy_file, None) or ServerProcess(policy_file)
    if not process.running or process.policies != _read(policy_file):
        process.stop()
        process = ServerProcess(policy_file, process.port)
    try:
        yield process
    finally:
        if idle.setdefault(policy_file, process) is not process:
            process.stop()
        if len(idle) > _MAX_IDLE:
            idle.pop(next(iter(idle))).stop()


@atexit.register
def _stop_idle() -> None:
    for process in _idle.pop(os.getpid(), {}).values():
        process.stop()


def _read(policy_file: Path | None) -> bytes | None:
    return policy_file.read_bytes() if policy_file and policy_file.is_file() else None


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])
