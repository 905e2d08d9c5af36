"""Sends commands to one master as they arrive, and tells their callers in time.

A thread owns the connection, so that threads and event loops all share its pipeline, and no caller
is ever held up in DNS, a handshake or a socket. A caller only waits for its Call, and may leave.

A process that is short of CPU must not give up on a store that answers at once. So deadlines are on
a clock that runs only while the thread waits for the store, and that takes a long pause for a short
one. For the same reason a burst is written a part at a time, and a call's timeout starts when it
is written.

A server that hands over to another master closes its connections. So a connection that the peer
closes is no outage: its calls get another, on which the store decides. After the closing notice,
they count as never written. Without it, as after a crash, the store may have run them: only a
repeatable call is then sent again, once, and it may count twice.
"""

import threading
from collections import deque
from contextlib import suppress
from typing import Any, Protocol

from ._breaker import Breaker
from ._call import Call, wake
from ._connect import CONNECT_TIMEOUT, PEER_CLOSED, Connection
from ._dialer import Dialer
from ._errors import Address, NoRoom, NotRun, Rejected, StoreError, Unanswered, store_error
from ._login import LoginRecord
from ._poller import Poller
from ._process import start_thread, uptime
from ._report import log
from ._resp import ReplyError, encode

_MAX_IN_FLIGHT = 2000  # calls; a server answers them in a few milliseconds
_DEAD_AFTER = 5.0  # seconds of silence, past the timeout, after which a connection is replaced
_MAX_NOTICES = 5  # under one call; more mean that the server closes every connection

# Any number of calls may wait for a master that answers. The queue of one that has answered
# nothing for so many seconds is bounded, since a long timeout would let it fill the memory.
_STALLED_AFTER = 1.0
_MAX_STALLED_CALLS = 10_000

_TIMED_OUT = "no reply within the timeout"
_CLOSED = "the limiter was closed"

_REDIRECTIONS = ("MOVED", "ASK", "TRYAGAIN")
_DEMOTIONS = ("READONLY", "CLUSTERDOWN")  # on a new connection, the name may lead to a new master
_REJECTIONS = ("ERR", "Cell", "WRONGTYPE", "CROSSSLOT", "NOPERM")  # these concern one command
_NO_ROOM = ("OOM ", "ERR OOM ")


class Router(Protocol):
    """What a node needs of the store that it belongs to."""

    logins: LoginRecord

    def connect(self, node: Node) -> Connection: ...
    def redirect(self, node: Node, calls: list[tuple[Call, ReplyError]]) -> None: ...
    def resubmit(self, call: Call) -> None: ...
    def suspect(self) -> None: ...


class Node:
    """One master's connection. Its public methods are for other threads."""

    def __init__(self, address: Address | None, timeout: float, router: Router, pid: int) -> None:
        self.address = address  # None until the store is discovered
        self._timeout = timeout
        self._router = router
        self._breaker = Breaker()
        self._clock = 0.0  # seconds
        self._answered_at = 0.0  # on that clock
        self._tick = min(max(timeout / 10, 0.001), 0.01)

        # A call moves down through these, each of which has the oldest first.
        self._arrived: deque[Call] = deque()
        self._unsent: deque[Call] = deque()
        self._sent: deque[Call] = deque()
        self._overdue: deque[Call] = deque()  # their callers were told of a timeout
        self._to_wake: list[Call] = []
        # The uptime of the first timeout or the last reply since. The node's clock would not do:
        # it hardly advances in a process that is frozen between requests.
        self._silent_since = 0.0

        self._connection: Connection | None = None
        self._demoted = False  # the connection is replaced once it has answered all
        self._connect_by = 0.0  # until then, calls wait for the connection beyond their timeout
        self._retired = False
        self._closed = False
        self._aborted = False

        self._poller = Poller(pid)
        self.flush = self._poller.wake
        self._dialer = Dialer(lambda: router.connect(self), self.flush)
        self._thread: threading.Thread | None = None

    @property
    def in_outage(self) -> bool:
        return self._breaker.is_open

    def start(self) -> None:
        """Start its thread. After a RuntimeError, call `end`."""
        self._thread = start_thread(self._run)

    def join(self, seconds: float) -> None:
        if self._thread:
            self._thread.join(seconds)

    def submit(self, call: Call) -> None:
        """Queue the call until the next `flush`, or finish it at once."""
        if (refusal := self._breaker.refusal(call)) and not self._may_answer(call):
            return call.finish(refusal)
        if (
            self._clock - self._answered_at >= _STALLED_AFTER
            and len(self._arrived) + len(self._unsent) >= _MAX_STALLED_CALLS
        ):
            return call.finish(
                store_error(self.address, "no reply, and too many calls are waiting")
            )
        call.flush = self.flush
        call.max_wait = 2 * (self._timeout + call.grace) + CONNECT_TIMEOUT + _DEAD_AFTER
        self._arrived.append(call)

    def _may_answer(self, call: Call) -> bool:
        """A store that is too slow for other calls may be fast enough for one with a grace."""
        silence = self._clock - self._answered_at
        return bool(call.grace and self._connection) and silence < self._timeout + call.grace

    def retire(self) -> None:
        """Have a former master's node return its unsent calls to the router. Then close it."""
        self._retired = True

    def close(self, *, abort: bool = False) -> None:
        """End the thread once every call has its result, or with `abort` at once."""
        if abort:
            self._aborted = True
        self._closed = True
        self.flush()

    def _run(self) -> None:
        self._poller.start()
        while not self._closed or self._arrived or self._unsent or self._sent or self._overdue:
            try:
                now = uptime()  # before the read, so that a pause is not taken for silence
                if self._sleep():
                    self._read()
                if self._aborted:
                    break
                if self._overdue and now >= self._silent_since + _DEAD_AFTER:
                    self._disconnect(_TIMED_OUT)
                self._write()
                self._expire()
            except PEER_CLOSED as cause:
                self._requeue(cause)
                self._disconnect(cause)
            except Exception as cause:
                self._disconnect(cause)
            wake(self._to_wake)
            self._to_wake.clear()
        self._disconnect("the connection was closed before the reply")
        self.end(_CLOSED)

    def end(self, cause: object) -> None:
        """Fail the queued calls of a node that will get no more, and free its descriptors."""
        for call in (*self._unsent, *self._arrived):
            self._finish(call, store_error(self.address, cause))
        wake(self._to_wake)
        self._poller.close()
        self._dialer.close()

    def _sleep(self) -> bool:
        """Wait for something to do, and report whether the socket is ready."""
        if not (self._unsent or self._sent or self._overdue):
            return self._poller.sleep(None, lambda: self._has_work() or self._closed)
        start = uptime()
        ready = self._poller.sleep(self._tick, self._has_work)
        self._clock += min(uptime() - start, 2 * self._tick)
        return ready

    def _has_work(self) -> bool:
        must_dial = self._unsent and not (self._connection or self._dialer.busy)
        return bool(self._arrived or self._dialer.result or must_dial)

    def _write(self) -> None:
        must_look = bool(self._unsent)  # a call that is not repeatable may be about to go out
        while self._arrived:
            call = self._arrived.popleft()
            call.deadline = self._clock + self._timeout
            must_look |= not call.repeatable
            self._unsent.append(call)
        while self._retired and self._unsent:
            self._to_wake.append(self._unsent[0])
            self._router.resubmit(self._unsent.popleft())
        if must_look:  # or such a call would be lost on a connection that is closed already
            self._read(to_end=True)
        if self._demoted and not (self._sent or self._overdue):
            self._disconnect("")
        if not self._connection:
            self._connect()
        if not self._connection:
            return
        commands = []
        while self._unsent and self._takes_calls() and len(self._sent) < _MAX_IN_FLIGHT:
            call = self._unsent.popleft()
            if (call.left and not call.keep) or uptime() >= call.send_by:
                self._finish(call, store_error(self.address, "it was too late to send the call"))
                continue
            if call.asking:
                call.asking.grace = call.grace
            for each in (call.asking, call) if call.asking else (call,):
                each.deadline = self._clock + self._timeout
                each.written = True
                self._sent.append(each)
                commands.append(encode(each.words))
        if commands or self._connection.unsent:
            self._connection.send(b"".join(commands))
            self._poller.watch(self._connection.socket, writing=bool(self._connection.unsent))

    def _takes_calls(self) -> bool:
        """A store that has fallen silent gets nothing more, since what it gets is in doubt."""
        return bool(self._connection) and not (self._overdue or self._demoted)

    def _read(self, *, to_end: bool = False) -> None:
        """With `to_end`, spend one more system call to notice a close behind the last reply."""
        redirected = []
        try:
            # All that has arrived is read before any call expires, however long that takes.
            while self._connection and (replies := self._connection.receive()):
                self._answered_at = self._clock
                if self._overdue:
                    self._silent_since = uptime()
                if not self._router.logins.worked:
                    self._router.logins.first_reply(self.address, replies[0])
                for reply in replies:
                    if not (self._overdue or self._sent):
                        raise ConnectionError(f"it sent {reply!s:.100} unasked")
                    call = (self._overdue or self._sent).popleft()
                    if self._answer(call, reply):
                        redirected.append((call, reply))
                if not (self._overdue or self._sent or to_end):
                    break
            if self._connection:
                self._connection.check_open()
        finally:
            if redirected:
                self._router.redirect(self, redirected)

    def _answer(self, call: Call, reply: Any) -> bool:
        """Give a call its reply, or report that the reply sends it elsewhere."""
        self._to_wake.append(call)
        code = reply.code if isinstance(reply, ReplyError) else None
        if code in _DEMOTIONS:
            self._demoted = True
            call.finish(self._failure(reply))
            return False
        # An error too is a prompt answer, which may concern this call alone.
        if not call.done and self._breaker.answered():
            log.info("%s", store_error(self.address, "it answers again"))
        if code is None:
            call.finish(reply)
        elif call.asking and isinstance(call.asking.result, StoreError):
            call.finish(call.asking.result)
        elif code in _REDIRECTIONS:
            return True
        elif str(reply).startswith(_NO_ROOM):
            call.finish(store_error(self.address, reply, NoRoom))
        elif code in _REJECTIONS and not reply.too_many_clients:
            call.finish(store_error(self.address, reply, Rejected))
        else:
            call.finish(store_error(self.address, reply))
        return False

    def _expire(self) -> None:
        any_due = self._sent and self._sent[0].deadline <= self._clock
        for call in self._expired(self._sent) if any_due else ():
            if not call.done:
                call.tell(self._failure(_TIMED_OUT, Unanswered))
                self._to_wake.append(call)
            if call is self._sent[0]:  # any other stays in the order of the replies
                if not self._overdue:
                    self._silent_since = uptime()
                self._overdue.append(self._sent.popleft())
        # On a working connection, the unsent ones wait only for their turn.
        if self._unsent and not self._takes_calls() and self._connect_by <= self._clock:
            for call in self._expired(self._unsent):
                self._unsent.remove(call)
                self._finish(call, self._failure(_TIMED_OUT))

    def _expired(self, calls: deque[Call]) -> list[Call]:
        expired = []
        for call in calls:
            if call.deadline > self._clock:
                break
            if call.deadline + call.grace <= self._clock:
                expired.append(call)
        return expired

    def _connect(self) -> None:
        """Start an attempt if calls are waiting, and take its result if it has one."""
        if self._unsent and not self._dialer.busy:
            self._dialer.start()
            if not self._breaker.failures:
                self._connect_by = self._clock + CONNECT_TIMEOUT
        if not (result := self._dialer.take()):
            return
        self._connect_by = 0.0
        if isinstance(result, Exception):
            error = self._failure(result)
            while self._unsent and not self._retired:
                self._finish(self._unsent.popleft(), error)
            return
        self._connection = result
        self._answered_at = self._clock
        self._poller.watch(result.socket)

    def _requeue(self, cause: Exception) -> None:
        """Move the calls of a connection that the peer has closed to the next one, or end them."""
        self._router.suspect()  # so a process without calls also hears of a master that has stopped
        if not (self._connection and (self._sent or self._overdue)):
            return
        with suppress(Exception):  # a write can fail while replies and the notice are still unread
            self._read()
        if self._connection.closing:
            return self._take_back(cause)
        unwritten_bytes = len(self._connection.unsent)
        askings = {call.asking for call in self._sent}
        failed = False
        while self._sent:
            call = self._sent.pop()
            unwritten_bytes -= len(encode(call.words))
            if call in askings:  # it is written with its call
                continue
            call.in_doubt |= unwritten_bytes < 0
            failed |= call.requeued
            if call.requeued or call.done or (call.in_doubt and (call.left or not call.repeatable)):
                self._finish(call, store_error(self.address, cause))
            else:
                call.requeued = True
                self._unsent.appendleft(call)
        if failed:
            self._failure(cause)

    def _take_back(self, cause: Exception) -> None:
        """Treat the unanswered calls as never written, since the closing notice has come."""
        calls = [*self._overdue, *self._sent]
        self._overdue.clear()
        self._sent.clear()
        askings = {call.asking for call in calls}
        for call in reversed(calls):
            if call in askings:  # it is written with its call
                continue
            call.written = call.in_doubt
            call.notices += 1
            if call.done:  # a failure mode has decided for its caller
                self._finish(call, store_error(self.address, cause))
            elif call.notices >= _MAX_NOTICES:
                self._finish(call, self._failure(cause))
            else:
                self._unsent.appendleft(call)

    def _disconnect(self, cause: object) -> None:
        """Drop the connection. The store may have run the calls that are still on it."""
        if self._overdue or self._sent:
            error = self._failure(cause, Unanswered)
            while self._overdue or self._sent:
                self._finish((self._overdue or self._sent).popleft(), error)
        if connection := self._connection:
            self._connection = None
            self._poller.watch(None)
            connection.close()
        self._demoted = False

    def _finish(self, call: Call, result: StoreError) -> None:
        call.finish(result)
        self._to_wake.append(call)

    def _failure(self, cause: object, kind: type[StoreError] = NotRun) -> StoreError:
        """Tell the breaker and the router of a failure, and return it as an error."""
        error = store_error(self.address, cause, kind)
        self._breaker.failed(error)
        self._router.suspect()
        return error
