"""Sends commands to one master as they arrive, and tells their callers in time.

Threads and event loops all share one connection, and one state machine, which runs in whoever holds
that connection. While it is idle and healthy, the node's thread lends it out, and a caller writes
its call and reads the reply itself. Whatever else happens, the thread takes the connection back
until all calls have ended. So no caller is ever held up in DNS or a handshake, and any may leave.

A process that is short of CPU must not give up on a store that answers at once. So deadlines are on
a clock that runs only while a call waits for the store, and that takes a long pause for a short
one. For the same reason a burst is written a part at a time, and a call's timeout starts when it
is written.

A server that hands over to another master closes its connections. So a connection that the peer
closes is no outage: its calls get another, on which the store decides. After the closing notice,
they count as never written. Without it, as after a crash, the store may have run them: only a
repeatable call is then sent again, once, and it may count twice.
"""

import select
import threading
from asyncio import AbstractEventLoop
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Protocol
from weakref import WeakValueDictionary

from ._breaker import Breaker
from ._call import Call, wake, wake_in_loop
from ._connect import CONNECT_TIMEOUT, PEER_CLOSED, Connection
from ._dialer import Dialer
from ._errors import Address, NoRoom, NotRun, Rejected, StoreError, Unanswered, store_error
from ._loan import Loan
from ._login import LoginRecord
from ._poller import Bell, Poller
from ._process import start_thread, uptime
from ._report import log
from ._resp import ReplyError, encode
from ._watch import LoopWatch, ThreadWatch

_MAX_IN_FLIGHT = 2000  # calls; a server answers them in a few milliseconds
_DEAD_AFTER = 5.0  # seconds of silence, past the timeout, after which a connection is replaced
_MAX_NOTICES = 5  # under one call; more mean that the server closes every connection

# Any number of calls may wait for a master that answers. The queue of one that has answered
# nothing for so many seconds is bounded, since a long timeout would let it fill the memory.
_STALLED_AFTER = 1.0
_MAX_STALLED_CALLS = 10_000

_TIMED_OUT = "no reply within the timeout"
_CLOSED = "the limiter was closed"
_INTERRUPTED = "a caller was interrupted while it used the connection"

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
    """One master's connection. Its public methods are for other threads.

    Any thread may append to `_arrived`. The other queues belong to the connection's holder.
    """

    def __init__(self, address: Address | None, timeout: float, router: Router, pid: int) -> None:
        self.address = address  # None until the store is discovered
        self._timeout = timeout
        self._router = router
        self._breaker = Breaker()
        self._clock = 0.0  # seconds
        self._answered_at = 0.0  # on that clock
        self._written_at = 0.0  # the uptime of the last write
        self._tick = min(max(timeout / 10, 0.001), 0.01)

        # A call moves down through these, each of which has the oldest first.
        self._arrived: deque[Call] = deque()
        self._unsent: deque[Call] = deque()
        self._sent: deque[Call] = deque()
        self._overdue: deque[Call] = deque()  # their callers were told of a timeout
        self._redirected: list[tuple[Call, ReplyError]] = []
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

        self._bell = Bell()
        try:
            self._poller = Poller(pid)
        except OSError:
            self._bell.close()
            raise
        self.loan = Loan(self._poller, pid)
        self.flush = self.loan.recall
        self._thread_watch = ThreadWatch(self._bell, self._tick, pid)
        self._loop_watches = WeakValueDictionary[int, LoopWatch]()  # by the id() of their loops
        self._dialer = Dialer(lambda: router.connect(self), self.flush)
        self._thread: threading.Thread | None = None
        self._running = threading.Lock()

    @property
    def in_outage(self) -> bool:
        return self._breaker.is_open

    def start(self) -> None:
        """Start its thread. After a RuntimeError, call `end`. After any other error, repeat it."""
        self._thread = start_thread(self._run)

    def join(self, seconds: float) -> None:
        if self._thread:
            self._thread.join(seconds)

    def submit(self, call: Call) -> None:
        """Queue the call until it is driven or flushed, or finish it at once."""
        refusal = self._breaker.failures and self._breaker.refusal(call)
        if refusal and not self._may_answer(call):
            return call.finish(refusal)
        if (
            self._clock - self._answered_at >= _STALLED_AFTER
            and len(self._arrived) + len(self._unsent) >= _MAX_STALLED_CALLS
        ):
            return call.finish(
                store_error(self.address, "no reply, and too many calls are waiting")
            )
        call.node = self
        call.max_wait = 2 * (self._timeout + call.grace) + CONNECT_TIMEOUT + _DEAD_AFTER
        self._arrived.append(call)

    def _may_answer(self, call: Call) -> bool:
        """A store that is too slow for other calls may be fast enough for one with a grace."""
        silence = self._clock - self._answered_at
        return bool(call.grace and self._connection) and silence < self._timeout + call.grace

    def time_taken(self, call: Call) -> float:
        """Return how much of its timeout a call has used that has just been answered."""
        return min(max(self._timeout - (call.deadline - self._clock), 0), self._timeout)

    def retire(self) -> None:
        """Have a former master's node return its unsent calls to the router. Then close it."""
        self._retired = True

    def close(self, *, abort: bool = False) -> None:
        """End the thread once every call has its result, or with `abort` at once."""
        if abort:
            self._aborted = True
        self._closed = True
        self.flush()

    def drive(self, call: Call) -> None:
        """Try to make a queued call in this thread. Unless it is done then, `flush` must follow.

        A signal's handler may end a step at any point, and the connection with it. So a blocking
        caller takes none while it sees another call.
        """
        if self._sent or len(self._arrived) != 1 or not self.loan.step(self._write_alone, call):
            return
        if call.meanwhile:
            call.meanwhile()
        if self._thread_watch.wait(call) and len(self._sent) == 1:
            self.loan.step(self._read_alone, call)

    def drive_async(self, call: Call, loop: AbstractEventLoop) -> None:
        """Have the running event loop make a queued call, or else pass it to the node's thread."""
        if not (watch := self._loop_watches.get(id(loop))):
            watch = LoopWatch(loop, self.loan, self._write_in_loop, self._read_in_loop, self._tick)
            self._loop_watches[id(loop)] = watch
        watch.add(call)

    def _write_alone(self, call: Call) -> bool:
        self._look()  # first, since other threads run during a system call
        watch = self._thread_watch
        if self._sent or len(self._arrived) != 1 or (watch.call and not watch.call.left):
            return False
        watch.call = call
        return self._write() and not self._to_wake

    def _read_alone(self, call: Call) -> bool:
        self._read()
        if not call.done or self._demoted or self._to_wake != [call]:
            return False
        self._to_wake.clear()
        return True

    def _write_in_loop(self, watch: LoopWatch) -> bool:
        assert self._connection
        if watch.socket is not self._connection.socket:
            try:
                watch.watch(self._connection.socket)
            except NotImplementedError, OSError:
                return False
        if self._sent:
            self._advance_clock(self._written_at)
        else:
            self._look()
        if not self._write():
            return False
        return not self._to_wake or self._wake_in_loop(watch.loop)

    def _read_in_loop(self, loop: AbstractEventLoop) -> bool:
        self._read()
        return self._wake_in_loop(loop)

    def _wake_in_loop(self, loop: AbstractEventLoop) -> bool:
        self._to_wake = wake_in_loop(self._to_wake, loop)
        return not (self._to_wake or self._demoted)

    def _run(self) -> None:
        if not self._running.acquire(blocking=False):  # an interrupted start was repeated
            return
        self._poller.start()
        was_lent = False
        while not self._closed or self._has_calls():
            try:
                if fault := self.loan.fault:
                    self.loan.fault = None
                    raise fault
                now = uptime()  # before the read, so that a pause is not taken for silence
                if was_lent:
                    self._look()
                elif self._sleep():
                    self._read()
                if self._aborted:
                    break
                if self._overdue and now >= self._silent_since + _DEAD_AFTER:
                    self._disconnect(_TIMED_OUT)
                self._write()
                if self._tend_connection():
                    self._write()
                self._expire()
            except PEER_CLOSED as cause:
                self._requeue(cause)
                self._disconnect(cause)
            except Exception as cause:
                self._disconnect(cause)
            self._redirect()
            to_wake, self._to_wake = self._to_wake, []
            was_lent = self.loan.lend(self._is_idle)  # first, or the next call would find it taken
            wake(to_wake)
            if was_lent:
                self._end_loan()
        self._redirect()
        self._disconnect("the connection was closed before the reply")
        self.end(_CLOSED)

    def _has_calls(self) -> bool:
        return bool(self._arrived or self._unsent or self._sent or self._overdue)

    def _is_idle(self) -> bool:
        """Report whether callers can do without the thread. Windows has no poll() for them."""
        healthy = self._connection and not (self._demoted or self._breaker.failures)
        return bool(healthy) and not (self._has_calls() or self._closed) and hasattr(select, "poll")

    def _end_loan(self) -> None:
        interrupted = self.loan.take_back()
        for watch in self._loop_watches.values():
            watch.forget_callbacks()
        if self._sent:
            self._advance_clock(self._written_at)
        if interrupted or self.loan.fault:
            self._finish_moves()
        if interrupted:
            # The position in the stream is in doubt, so the connection ends as in a crash. The step
            # may have lost replies, so not even the closing notice tells which calls have run.
            self.loan.fault = None
            self._repeat(_INTERRUPTED, unwritten_bytes=0)
            self._disconnect(_INTERRUPTED)

    def _finish_moves(self) -> None:
        """Leave each call in one place, after a step that has raised.

        No call is lost, since each reaches its next queue or its result before it leaves a queue.
        """
        for earlier, later in (self._arrived, self._unsent), (self._unsent, self._sent):
            if earlier and later and earlier[0] is later[-1]:
                earlier.popleft()
        redirected = [call for call, _ in self._redirected]
        for queue in self._unsent, self._sent:
            if queue and (queue[0].ended or queue[0] in redirected):
                call = queue.popleft()
                self._to_wake.append(call)
                if call.ended:
                    call.tell(call.result)

    def _redirect(self) -> None:
        if self._redirected:
            redirected, self._redirected = self._redirected, []
            self._router.redirect(self, redirected)

    def end(self, cause: object) -> None:
        """Fail the queued calls of a node that will get no more, and free its descriptors."""
        for call in (*self._unsent, *self._arrived):
            self._finish(call, store_error(self.address, cause))
        wake(self._to_wake)
        self._poller.close()
        self._bell.close()
        self._dialer.close()

    def _sleep(self) -> bool:
        """Wait for something to do, and report whether the socket is ready."""
        if connection := self._connection:
            self._poller.watch(connection.socket, writing=bool(connection.unsent))
        if not (self._unsent or self._sent or self._overdue):
            return self._poller.sleep(None, lambda: self._has_work() or self._closed)
        start = uptime()
        ready = self._poller.sleep(self._tick, self._has_work)
        self._advance_clock(start)
        return ready

    def _advance_clock(self, since: float) -> None:
        self._clock += min(uptime() - since, 2 * self._tick)

    def _has_work(self) -> bool:
        must_dial = self._unsent and not (self._connection or self._dialer.busy)
        return bool(self._arrived or self._dialer.result or must_dial)

    def _look(self) -> None:
        """Notice a close before a write, after which a charge would be lost and a check in doubt.

        A caller does so before it writes to an idle connection, since nobody has watched that.
        """
        if self._connection and self._connection.may_have_input():
            self._read(to_end=True)

    def _write(self) -> bool:
        """Write the queued calls, and report whether the connection has taken them all."""
        arrived, unsent, sent = self._arrived, self._unsent, self._sent
        must_look = bool(unsent)  # a call that is not repeatable may be about to go out
        while arrived:
            call = arrived[0]
            call.deadline = self._clock + self._timeout
            must_look |= not call.repeatable
            unsent.append(call)
            arrived.popleft()
        if not (connection := self._connection):
            return False
        if must_look:
            self._look()
        commands = []
        self._written_at = now = uptime()
        takes_calls = self._takes_calls()
        while unsent and takes_calls and len(sent) < _MAX_IN_FLIGHT:
            call = unsent[0]
            if (call.left and not call.keep) or now >= call.send_by:
                self._finish(call, store_error(self.address, "it was too late to send the call"))
            else:
                if call.asking:
                    call.asking.grace = call.grace
                for each in (call.asking, call) if call.asking else (call,):
                    each.deadline = self._clock + self._timeout - call.spent
                    each.written = True
                    sent.append(each)
                    commands.append(encode(each.words))
            unsent.popleft()
        if commands or connection.unsent:
            connection.send(b"".join(commands))
        return not (unsent or connection.unsent)

    def _takes_calls(self) -> bool:
        """A store that has fallen silent gets nothing more, since what it gets is in doubt."""
        return bool(self._connection) and not (self._overdue or self._demoted or self._retired)

    def _read(self, *, to_end: bool = False) -> None:
        """With `to_end`, spend one more system call to notice a close behind the last reply."""
        if not (connection := self._connection):
            return
        # All that has arrived is read before any call expires, however long that takes.
        while replies := connection.receive():
            self._answered_at = self._clock
            if self._overdue:
                self._silent_since = uptime()
            if not self._router.logins.worked:
                self._router.logins.first_reply(self.address, replies[0])
            for reply in replies:
                if not (queue := self._overdue or self._sent):
                    raise ConnectionError(f"it sent {reply!s:.100} unasked")
                self._answer(queue[0], reply)
                queue.popleft()
            if not (self._overdue or self._sent or to_end):
                break
        if connection.closing:
            connection.check_open()

    def _answer(self, call: Call, reply: Any) -> None:
        """Give a call its reply, unless the reply sends it elsewhere."""
        self._to_wake.append(call)
        code = reply.code if isinstance(reply, ReplyError) else None
        if code in _DEMOTIONS:
            self._demoted = True
            return call.finish(self._failure(reply, [call]))
        # An error too is a prompt answer, which may concern this call alone.
        if self._breaker.failures and not call.done and self._breaker.answered():
            log.info("%s", store_error(self.address, "it answers again"))
        if code is None:
            call.finish(reply)
        elif call.asking and isinstance(call.asking.result, StoreError):
            call.finish(call.asking.result)
        elif code in _REDIRECTIONS:
            self._redirected.append((call, reply))
        elif str(reply).startswith(_NO_ROOM):
            call.finish(store_error(self.address, reply, NoRoom))
        elif code in _REJECTIONS and not reply.too_many_clients:
            call.finish(store_error(self.address, reply, Rejected))
        else:
            call.finish(store_error(self.address, reply))

    def _expire(self) -> None:
        any_due = self._sent and self._sent[0].deadline <= self._clock
        for call in self._expired(self._sent) if any_due else ():
            if not call.done:
                call.tell(self._failure(_TIMED_OUT, [call], Unanswered))
                self._to_wake.append(call)
            if call is self._sent[0]:  # any other stays in the order of the replies
                if not self._overdue:
                    self._silent_since = uptime()
                self._overdue.append(self._sent.popleft())
        # On a working connection, the unsent ones wait only for their turn.
        if self._unsent and not self._takes_calls() and self._connect_by <= self._clock:
            for call in self._expired(self._unsent):
                self._unsent.remove(call)
                self._finish(call, self._failure(_TIMED_OUT, [call]))

    def _expired(self, calls: deque[Call]) -> list[Call]:
        expired = []
        for call in calls:
            if call.deadline > self._clock:
                break
            if call.deadline + call.grace <= self._clock:
                expired.append(call)
        return expired

    def _tend_connection(self) -> bool:
        """Pass on the calls of a former master, or connect. Report whether it has connected."""
        while self._retired and self._unsent:
            self._to_wake.append(self._unsent[0])
            self._router.resubmit(self._unsent.popleft())
        if self._demoted and not (self._sent or self._overdue):
            self._disconnect("")
        if self._connection:
            return False
        self._connect()
        return bool(self._connection)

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
            error = self._failure(result, self._unsent)
            while self._unsent and not self._retired:
                self._finish(self._unsent.popleft(), error)
            return
        self._connection = result
        self._answered_at = self._clock
        self._thread_watch.descriptor = result.socket.fileno()

    def _requeue(self, cause: Exception) -> None:
        """Move the calls of a connection that the peer has closed to the next one, or end them."""
        self._router.suspect()  # so a process without calls also hears of a master that has stopped
        if not (self._connection and (self._sent or self._overdue)):
            return
        with suppress(Exception):  # a write can fail while replies and the notice are still unread
            self._read()
        if self._connection.closing:
            return self._take_back(cause)
        self._repeat(cause, len(self._connection.unsent))

    def _repeat(self, cause: object, unwritten_bytes: int) -> None:
        """Queue the sent calls that may be sent again although the store may have run them."""
        askings = {call.asking for call in self._sent}
        failed = []
        while self._sent:
            call = self._sent.pop()
            unwritten_bytes -= len(encode(call.words))
            if call in askings:  # it is written with its call
                continue
            call.in_doubt |= unwritten_bytes < 0
            if call.requeued:
                failed.append(call)
            if call.requeued or call.done or (call.in_doubt and (call.left or not call.repeatable)):
                self._finish(call, store_error(self.address, cause))
            else:
                call.requeued = True
                self._unsent.appendleft(call)
        if failed:
            self._failure(cause, failed)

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
                self._finish(call, self._failure(cause, [call]))
            else:
                self._unsent.appendleft(call)

    def _disconnect(self, cause: object) -> None:
        """Drop the connection. The store may have run the calls that are still on it."""
        if self._overdue or self._sent:
            error = self._failure(cause, [*self._overdue, *self._sent], Unanswered)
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

    def _failure(
        self, cause: object, calls: Sequence[Call], kind: type[StoreError] = NotRun
    ) -> StoreError:
        """Tell the breaker and the router of a failure, and return it as an error."""
        error = store_error(self.address, cause, kind)
        if not (calls and all(call.incidental for call in calls)):
            self._breaker.failed(error)
        self._router.suspect()
        return error
