"""What a client owns in one process. A forked worker builds its own."""

import atexit
import logging
import math
import time
import warnings
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ._call import Call
from ._errors import AtomicError, busy_error, closed_error
from ._generated import atomic_pb2 as pb
from ._lane import WAITING_MAX, Lane
from ._origin import Origin
from ._process import Process, can_wait, current_process, uses_eventlet
from ._scheduler import Action, Pending, Pool, Task, until
from ._transport import Transport
from ._url import Url
from ._usage import UsageReporter
from ._waiting import wait_in_loop, wait_in_thread

LOGGER = logging.getLogger("atomicraft")

# With the waits for locks, these leave some of a connection's 1,000 streams for the lanes.
_QUERIES_IN_FLIGHT_MAX = 256
_CLOSE_SECONDS = 1.0
#: The core ends each call at its deadline, unless a destructor has blocked one of its threads.
_GRACE_SECONDS = 5.0

#: A child keeps its parent's cores, because finalizing them could affect shared descriptors.
_open_cores: set[Core] = set()


class Core:
    """Any thread may call `query`, `spawn` and `close`."""

    def __init__(self, url: Url, origin: Origin, timeout: float) -> None:
        self.process = current_process()
        self.timeout = timeout
        self.transport = transport = Transport(url, origin)
        self.scheduler = transport.scheduler
        self.clock = transport.scheduler.clock
        #: Reads have a lane of their own, so that a denied or delayed write cannot fail them.
        self.reads = Lane(transport, "SessionCalls", is_write=False)
        self.writes = Lane(transport, "SessionCalls", is_write=True)
        #: An overloaded group still accepts settlements, reports, extensions and unlocks.
        self.follow_ups = Lane(transport, "SessionFollowUps", is_write=True)
        #: The tokens that wait for each lock, in order.
        self.waiters: dict[str, dict[str, None]] = {}
        self.waiter_count = 0
        #: The settlements in progress for each reservation ID.
        self.settling: dict[str, set[Pending[None]]] = {}
        #: For each reservation that has usage but no settlement yet, what starts that.
        self.unsettled: dict[object, Action] = {}
        #: For each reservation that would lose usage without its settlement, what describes that.
        self.owed: dict[object, Callable[[], str]] = {}
        self.reporter = UsageReporter(transport, self.follow_ups, self.warn)
        self.closed: Pending[None] = Pending()
        self._lanes = (self.reads, self.writes, self.follow_ups)
        self._tasks: set[object] = set()
        self._cleanups: set[object] = set()
        self._queries: deque[Call] = deque()
        self._queries_in_flight = 0
        self._unlogged: deque[str] = deque()
        # A handler may be slow, or call the client.
        self._log_thread = Pool(self.scheduler, 1)

    def query(self, call: Call) -> Call:
        """Starts a read that has a gRPC method of its own."""
        if len(self._queries) >= WAITING_MAX:
            raise busy_error(WAITING_MAX, "calls")
        if not self.transport.rejects(call):
            self._queries.append(call)
            self.scheduler.spawn(self._send_queries(call))
        return call

    def spawn[Result](
        self, task: Task[Result], *, is_cleanup: bool = False, can_wait: Callable[[], bool] = bool
    ) -> Pending[Result]:
        """Runs work that keeps a dropped client open. Python's exit waits briefly for a cleanup."""
        return self.scheduler.spawn(task, can_wait, self._cleanups if is_cleanup else self._tasks)

    def warn(self, text: str) -> Pending[None]:
        logged: Pending[None] = Pending()
        self._unlogged.append(text)
        if self.scheduler.is_stopped:
            self._log_warnings()
            logged.finish(None)
        else:
            self._log_thread.run_blocking(self._log_warnings, logged.finish)
        return logged

    @property
    def close_seconds(self) -> float:
        """How long `close` can take. Usage gets the client's timeout, which outlasts a failover."""
        return 3 * _CLOSE_SECONDS + (self.timeout if self.owed else 0)

    def log_losses(self) -> None:
        """Runs in the caller after its wait, because busy threads can starve those of the core."""
        with suppress(KeyError):
            while True:
                cause = "Python has left the client no time to finish it"
                self._unlogged.append(f"{self.owed.popitem()[1]()} is in doubt: {cause}")
        self._log_warnings()

    def _log_warnings(self) -> None:
        with suppress(IndexError):
            while True:
                LOGGER.warning("%s", self._unlogged.popleft())

    def close(self) -> None:
        self.scheduler.spawn(self._close())

    def close_when_unused(self) -> None:
        async def close() -> None:
            while (self._tasks or self._cleanups) and not self.transport.closing.is_done:
                await until(self.transport.closing, seconds=0.25)
            await self._close()

        if self.process == current_process() and not self.transport.closing.is_done:
            self.scheduler.spawn(close())
            warnings.warn("an Atomicraft client was not closed", ResourceWarning, stacklevel=1)

    def before_exit(self) -> None:
        """Leaves the core open, because other exit handlers may still use it."""

        async def flush() -> None:
            await self._finish_cleanups()
            await self._until_cleaned_up()

        if self.process == current_process() and self.scheduler.has_started:
            seconds = self.close_seconds
            wait_in_thread(self.scheduler, self.scheduler.spawn(flush()), seconds)
            self.log_losses()

    async def _send_queries(self, own: Call) -> None:
        if self._queries_in_flight == _QUERIES_IN_FLIGHT_MAX:
            await self.transport.result_during(own, own)
            return
        self._queries_in_flight += 1
        while self._queries:
            await self.transport.repeat(self._queries.popleft())
        self._queries_in_flight -= 1

    async def _close(self) -> None:
        if self.transport.closing.is_done:
            return
        self.transport.closing.finish(None)
        for lane in self._lanes:
            lane.sweep()
        await self._finish_cleanups()
        attempts = []
        for lane in self._lanes:
            # If this fails, the group evicts the session eventually.
            if lane.session_id and (link := self.transport.link) and not link.is_left:
                request = pb.CloseSessionRequest(session_id=lane.session_id)
                attempts.append(link.send("CloseSession", request, _CLOSE_SECONDS))
        await self._until_cleaned_up()
        for attempt in attempts:
            await until(attempt)
        self.transport.close()
        self._log_thread.stop()
        self.scheduler.stop()
        for lane in self._lanes:
            lane.sweep()
        atexit.unregister(self.before_exit)
        _open_cores.discard(self)
        self.closed.finish(None)

    async def _finish_cleanups(self) -> None:
        """Gives the releases their time, and then fails them, which they report."""
        deadline = time.monotonic() + self.timeout
        for settle in list(self.unsettled.values()):
            settle()
        await until(seconds=0)
        await self._until_cleaned_up()
        while self.owed and time.monotonic() < deadline:
            await until(seconds=0.01)
        for lane in self._lanes:
            for call in lane.calls():
                if call.is_cleanup:
                    call.finish(closed_error(call.may_be_applied))

    async def _until_cleaned_up(self) -> None:
        deadline = time.monotonic() + _CLOSE_SECONDS
        while self._cleanups and time.monotonic() < deadline:
            await until(seconds=0.002)


class Handle:
    """What the objects of a client share. The core closes when no caller can reach this."""

    def __init__(self, url: Url, timeout: float) -> None:
        self.timeout = timeout
        #: The coroutines of a blocking client never suspend, so they need no event loop.
        self.is_blocking = False
        self._url = url
        self._origin = Origin()
        self._cores: dict[Process, Core] = {}
        self._is_closed = False

    def core(self) -> Core:
        """Returns the core for a new call, or raises AtomicError if the caller could not wait."""
        if self._is_closed:
            raise closed_error()
        if not can_wait():
            cause = "Python is exiting, or runs a destructor on a client's own thread"
            raise AtomicError("rejected", f"the call was not sent: {cause}; use `with` instead")
        return self._cores.get(current_process()) or self._new_core()

    async def wait(self, core: Core, event: Pending[Any], seconds: float = math.inf) -> bool:
        """Returns whether the event has happened. A caller that cannot wait returns at once."""
        if can_wait():
            if self.is_blocking:
                wait_in_thread(core.scheduler, event, seconds)
            else:
                await wait_in_loop(core.scheduler, event, seconds)
        return event.is_done

    async def result(self, core: Core, call: Call) -> Any:
        """Waits for a call that has been submitted."""
        try:
            seconds = call.seconds + _GRACE_SECONDS if self.is_blocking else math.inf
            if await self.wait(core, call, seconds):
                return call.result()
        finally:
            call.is_abandoned = True
        if core.scheduler.is_stopped:
            raise closed_error(call.may_be_applied)
        raise AtomicError("timeout", "the client's threads are blocked or paused", call.is_write)

    async def close(self) -> None:
        self._is_closed = True
        core = self._cores.get(current_process())
        if core is not None and not core.scheduler.is_stopped:
            seconds = core.close_seconds
            core.close()
            await self.wait(core, core.closed, seconds)
            if can_wait():
                core.log_losses()

    def _new_core(self) -> Core:
        if uses_eventlet():
            message = "gRPC does not work with eventlet's patches; use gevent, threads or asyncio"
            raise AtomicError("invalidArgument", message)
        new = Core(self._url, self._origin, self.timeout)
        core = self._cores.setdefault(new.process, new)
        if core is new:
            _open_cores.add(core)
            atexit.register(core.before_exit)
            weakref.finalize(self, core.close_when_unused).atexit = False
        if self._is_closed:
            core.close()
        return core
