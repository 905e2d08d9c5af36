"""What the package's threads rely on in a process that is forked, frozen or under test."""

import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

# uptime() is in seconds. It runs while the process or its machine is suspended, and tools such as
# freezegun, which replace time.monotonic, leave it alone.
uptime: Callable[[], float]
if hasattr(time, "clock_gettime"):
    uptime = partial(time.clock_gettime, getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
else:
    uptime = partial(time.monotonic)

_parked: list[threading.Event] = []  # the garbage collector would resume a greenlet to end it


def monotonic() -> float:
    """Return time.monotonic(), which goes on under freezegun, as the store's clock does."""
    freezegun = sys.modules.get("freezegun.api")
    if freezegun and time.monotonic is getattr(freezegun, "fake_monotonic", None):
        return float(freezegun.real_monotonic())
    return time.monotonic()


def start_thread(run: Callable[[], object]) -> threading.Thread:
    """Start a daemon thread, or raise RuntimeError. The caller must hold no lock.

    Starting waits for the new thread. The garbage collector may run there first, and settle a
    reservation, which takes the locks of this package.
    """
    thread = threading.Thread(target=_run_deep, args=[run], name="cellserver", daemon=True)
    thread.start()
    return thread


def _run_deep(run: Callable[[], object], frames: int = 5) -> object:
    """Have a thread see the same time.time() as the callers whose times it compares with that.

    freezegun gives the real time to code that is within five frames of the module threading.
    """
    return _run_deep(run, frames - 1) if frames else run()


def park_if_forked(pid: int) -> None:
    """Stop the calling thread for good, unless this is the process with that ID.

    A fork ends real threads. Under gevent they are greenlets, which go on in the child with the
    parent's sockets and queues. Unlike an exception, this runs none of their cleanup there.
    """
    if os.getpid() != pid:
        never = threading.Event()
        _parked.append(never)
        never.wait()


class Signal:
    """Wakes one thread. Unlike a threading.Event, it may be set by the garbage collector."""

    def __init__(self) -> None:
        self._unset = threading.Lock()
        self._unset.acquire()

    def set(self) -> None:
        with suppress(RuntimeError):  # it was set already
            self._unset.release()

    def wait(self, seconds: float) -> bool:
        """Report whether it was set in that time or before, and clear it."""
        return self._unset.acquire(timeout=seconds)
