"""How a caller waits for the core. This is all that differs between the two clients."""

import asyncio
import math
import sys
import time
from functools import partial
from typing import Any

from ._process import new_lock, uses_gevent
from ._scheduler import CHECK_SECONDS, Action, Pending, Scheduler


async def wait_in_loop(scheduler: Scheduler, event: Pending[Any], seconds: float) -> None:
    loop = asyncio.get_running_loop()
    future = loop.create_future()
    resume = partial(_resolve, future)

    def waiter() -> None:
        scheduler.waking.add(event)
        scheduler.notify(loop.call_soon_threadsafe, resume)

    timer = None if seconds == math.inf else loop.call_later(seconds, resume)
    try:
        event.waiters[waiter] = None
        if not event.is_done and not scheduler.is_stopped:
            await future
    finally:
        event.waiters.pop(waiter, None)
        scheduler.has_woken(event)
        if timer is not None:
            timer.cancel()


def wait_in_thread(scheduler: Scheduler, event: Pending[Any], seconds: float) -> None:
    """Under gevent, this blocks only the calling greenlet."""

    def resume() -> bool:
        lock.release()
        return is_waiting

    is_waiting = True
    wake: Action
    gevent = sys.modules["gevent"] if uses_gevent() else None
    # A destructor or a signal handler may run in the hub, which cannot switch.
    if gevent is not None and gevent.getcurrent() is not (hub := gevent.get_hub()):
        flag = sys.modules["gevent.event"].Event()
        wake = partial(scheduler.notify, hub.loop.run_callback_threadsafe, flag.set)
        block = flag.wait
    else:
        lock = new_lock()
        lock.acquire()
        wake, block = partial(scheduler.line.append, resume), lock.acquire

    def waiter() -> None:
        scheduler.waking.add(event)
        wake()

    deadline = time.monotonic() + seconds
    try:
        event.waiters[waiter] = None
        while not event.is_done and not scheduler.is_stopped and seconds > 0:
            block(timeout=min(seconds, CHECK_SECONDS))
            seconds = deadline - time.monotonic()
    finally:
        is_waiting = False
        scheduler.wake_next()
        event.waiters.pop(waiter, None)
        scheduler.has_woken(event)


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)
