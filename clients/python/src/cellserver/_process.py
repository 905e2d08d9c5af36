"""What the package's threads rely on in a process that is forked, frozen or under test."""

import os
import threading
import time
from collections.abc import Callable
from functools import partial

# uptime() is in seconds. It runs while the process or its machine is suspended, and tools such as
# freezegun, which replace time.monotonic, leave it alone.
uptime: Callable[[], float]
if hasattr(time, "clock_gettime"):
    uptime = partial(time.clock_gettime, getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
else:
    uptime = partial(time.monotonic)

_parked: list[threading.Event] = []  # the garbage collector would resume a greenlet to end it


def park_if_forked(pid: int) -> None:
    """Stop the calling thread for good, unless this is the process with that ID.

    A fork ends real threads. Under gevent they are greenlets, which go on in the child with the
    parent's sockets and queues. Unlike an exception, this runs none of their cleanup there.
    """
    if os.getpid() != pid:
        never = threading.Event()
        _parked.append(never)
        never.wait()
