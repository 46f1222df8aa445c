"""Runs the core of a client on threads of its own.

Other threads only append to queues and set flags. They take no lock that the core needs, so a
signal handler or a destructor may interrupt them anywhere. The core's threads take turns under one
mutex. The thread that starts a blocking call makes it itself, which saves two thread switches.
"""

import heapq
import itertools
import math
import types
from collections import defaultdict, deque
from collections.abc import Callable, Coroutine, Generator
from contextlib import suppress
from functools import partial
from queue import Empty
from typing import Any

from ._clock import ElapsedClock
from ._process import between_forks, new_lock, new_queue, start_thread

type Action = Callable[[], object]
type Task[Result] = Coroutine[Any, Any, Result]

#: One for each of the three lanes, one for another call, and one that is always free.
_WORKERS = 5
#: Timers stop while the machine is suspended, so the scheduler reads the clock this often.
CHECK_SECONDS = 1.0
#: A caller gets this long from its result to its next call. Its event loop may be busy or stopped.
_LINGER_SECONDS_PER_CALLER = 0.001
_LINGER_SECONDS_MAX = 0.1


class Pending[Result]:
    """A result that the core delivers once. Any thread may read it, or add a waiter."""

    __slots__ = ("is_done", "outcome", "waiters")
    outcome: Result | Exception

    def __init__(self) -> None:
        self.is_done = False
        self.waiters: dict[Action, None] = {}

    def finish(self, outcome: Result | Exception) -> None:
        if not self.is_done:
            self.outcome, self.is_done = outcome, True
            for waiter in list(self.waiters):
                waiter()

    def result(self) -> Result:
        if isinstance(self.outcome, Exception):
            raise self.outcome
        return self.outcome


@types.coroutine
def until(*events: Pending[Any], seconds: float = math.inf) -> Generator[Any]:
    """Suspends a task until the first event, or until `seconds` have passed on `ElapsedClock`."""
    for event in events:
        if event.is_done:
            return
    yield events, seconds


class Scheduler:
    """Only `post`, `spawn`, `wake_next` and `has_woken` are for other threads."""

    def __init__(self) -> None:
        self.clock = ElapsedClock()
        self.is_stopped = False
        #: The blocking calls that occupy a worker.
        self.jobs_running = 0
        #: The callers that have their results, and have not run yet.
        self.waking: set[object] = set()
        #: Each of these wakes a thread that has its result, and returns False if that has left.
        self.line: deque[Callable[[], bool]] = deque()
        self._all_awake: Pending[None] | None = None
        self._inbox: deque[Action] = deque()
        self._mutex = new_lock()
        self._first_start = new_lock()
        self.has_started = False
        self._is_awake = False
        self._for_workers = new_queue()
        self._for_timer = new_queue()
        self._jobs: list[Action] = []
        self._notices: defaultdict[Callable[..., object], list[Action]] = defaultdict(list)
        self._times: list[tuple[float, int]] = []
        self._timers: dict[int, Action] = {}
        self._timer_ids = itertools.count()
        self._next_check = math.inf

    def post(self, action: Action, can_wait: Callable[[], bool] = bool) -> None:
        """`can_wait` says that a turn will come in time anyway, so that no thread must be woken."""
        self._inbox.append(action)
        if not self.has_started:
            start_thread(self._keep_time)
            self.has_started = True
        elif not self._is_awake and not can_wait():
            self._is_awake = True
            self._for_workers.put(None)

    def spawn[Result](
        self,
        task: Task[Result],
        can_wait: Callable[[], bool] = bool,
        among: set[object] | None = None,
    ) -> Pending[Result]:
        """While the task runs, it is a member of `among`."""
        run = _Run(self, task, set() if among is None else among)
        self.post(run.step, can_wait)
        return run

    def wake_next(self) -> None:
        """Each thread wakes the next, because a crowd would only fight for the interpreter.

        If a signal handler holds one up, the others see their results within `CHECK_SECONDS`.
        """
        with suppress(IndexError):
            while self.line and not self.line.popleft()():
                pass

    def has_woken(self, caller: object) -> None:
        self.waking.discard(caller)
        if not self.waking and (event := self._all_awake) is not None:
            self._all_awake = None
            self.post(partial(event.finish, None))

    async def until_callers_run(self) -> None:
        event = self._all_awake = self._all_awake or Pending()
        if count := len(self.waking):
            await until(event, seconds=min(count * _LINGER_SECONDS_PER_CALLER, _LINGER_SECONDS_MAX))
        if not event.is_done:
            self.waking.clear()

    def call_later(self, seconds: float, action: Action) -> int:
        at, timer = self.clock.now() + seconds, next(self._timer_ids)
        self._timers[timer] = action
        heapq.heappush(self._times, (at, timer))
        if at < self._next_check:
            self._next_check = at
            self._for_timer.put(None)
        return timer

    def cancel(self, timer: int) -> None:
        self._timers.pop(timer, None)
        if len(self._times) > 2 * len(self._timers) + 64:
            self._times = sorted(each for each in self._times if each[1] in self._timers)

    @property
    def has_spare_worker(self) -> bool:
        return self.jobs_running < _WORKERS - 1

    def run_blocking(self, work: Action, then: Callable[[Any], object]) -> None:
        """Runs `work` outside the mutex, and passes its result or its exception to `then`."""

        def finish(outcome: object) -> None:
            self.jobs_running -= 1
            then(outcome)

        self.jobs_running += 1
        self._jobs.append(lambda: self._inbox.append(partial(finish, _outcome_of(work))))

    def notify(self, call_in_loop: Callable[..., object], action: Action) -> None:
        """Runs `action` in a caller's event loop, which is woken once for a turn's results."""
        self._notices[call_in_loop].append(action)

    def stop(self) -> None:
        self.is_stopped = True
        self._for_timer.put(None)
        for _ in range(_WORKERS):
            self._for_workers.put(None)

    def _keep_time(self) -> None:
        # Several callers may have found the scheduler unstarted.
        if not self._first_start.acquire(blocking=False):
            self._for_workers.put(None)
            return
        for _ in range(_WORKERS):
            start_thread(self._work)
        while not self.is_stopped:
            with self._mutex:
                now = self.clock.now()
                while self._times and self._times[0][0] <= now:
                    if action := self._timers.pop(heapq.heappop(self._times)[1], None):
                        self._inbox.append(action)
                seconds = min(self._times[0][0] - now if self._times else math.inf, CHECK_SECONDS)
                self._next_check = now + seconds
            if self._inbox:
                self._for_workers.put(None)
            with suppress(Empty):
                self._for_timer.get(timeout=seconds)

    def _work(self) -> None:
        while not self.is_stopped:
            if job := self._for_workers.get():
                job()
            while job := between_forks(self._take_turn):
                job()

    def _take_turn(self) -> Action | None:
        """Runs all that is due, and returns this thread's next job."""
        with self._mutex:
            while True:
                self._is_awake = True
                while self._inbox:
                    self._inbox.popleft()()
                self._is_awake = False
                if not self._inbox:
                    break
            jobs, self._jobs = self._jobs, []
            notices, self._notices = self._notices, defaultdict(list)
        self.wake_next()
        for other in jobs[1:]:
            self._for_workers.put(other)
        for call_in_loop, actions in notices.items():
            with suppress(RuntimeError):  # The loop has been closed.
                call_in_loop(_run_all, actions)
        return jobs[0] if jobs else None


class _Run[Result](Pending[Result]):
    """A task and its result. It is in no cycle, so that the garbage collector has no work."""

    __slots__ = ("_among", "_events", "_scheduler", "_task", "_timer")

    def __init__(self, scheduler: Scheduler, task: Task[Result], among: set[object]) -> None:
        super().__init__()
        self._scheduler = scheduler
        self._task = task
        self._among = among

    def step(self) -> None:
        self._among.add(self)
        try:
            events, seconds = self._task.send(None)
        except Exception as end:
            self._among.remove(self)
            return self.finish(end.value if isinstance(end, StopIteration) else end)
        if seconds == 0:
            return self._scheduler._inbox.append(self.step)
        self._events: tuple[Pending[Any], ...] | None = events
        resume = self._resume
        self._timer = -1 if seconds == math.inf else self._scheduler.call_later(seconds, resume)
        for event in events:
            event.waiters[resume] = None

    def _resume(self) -> None:
        # A timer that is due may already be in the inbox.
        if self._events is not None:
            for event in self._events:
                event.waiters.pop(self._resume, None)
            self._events = None
            self._scheduler.cancel(self._timer)
            self._scheduler._inbox.append(self.step)


class Pool:
    """Up to `size` threads, for slow work that must not occupy the scheduler's workers."""

    def __init__(self, scheduler: Scheduler, size: int) -> None:
        self._scheduler = scheduler
        self._size = size
        self._threads = 0
        self._jobs = new_queue()

    def run_blocking(self, work: Action, then: Callable[[Any], object]) -> None:
        self._jobs.put((work, then))
        if self._threads < self._size and not self._jobs.empty():
            self._threads += 1
            start_thread(self._work)

    def stop(self) -> None:
        self._size = 0
        for _ in range(self._threads):
            self._jobs.put(None)

    def _work(self) -> None:
        while job := self._jobs.get():
            work, then = job
            self._scheduler.post(partial(then, _outcome_of(work)))


def _outcome_of(work: Action) -> object:
    try:
        return between_forks(work, may_block=True)
    except Exception as error:
        return error


def _run_all(actions: list[Action]) -> None:
    for action in actions:
        action()
