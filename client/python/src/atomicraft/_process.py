"""Real threads, also under gevent, and what a fork does to them."""

import importlib
import logging  # noqa: F401
import os
import sys
import time
import uuid
from collections.abc import Callable
from contextvars import ContextVar
from queue import SimpleQueue
from threading import Lock, RLock
from typing import Any

type Process = tuple[int, int]

_FORK_DELAY_SECONDS_MAX = 10.0
#: A call that takes longer than this waits for the network, which a fork does not disturb.
_CALL_START_SECONDS = 0.2


def _unpatched(module: str, name: str) -> Any:
    if monkey := sys.modules.get("gevent.monkey"):
        return monkey.get_original(module, name)
    return getattr(importlib.import_module(module), name)


new_lock: Callable[[], Lock] = _unpatched("_thread", "allocate_lock")
new_reentrant_lock: Callable[[], RLock] = _unpatched("_thread", "RLock")
new_queue: Callable[[], SimpleQueue[Any]] = _unpatched("queue", "SimpleQueue")
_start_new_thread = _unpatched("_thread", "start_new_thread")
_thread_id = _unpatched("_thread", "get_ident")
_sleep = _unpatched("time", "sleep")
#: `urandom` lets the core run, which would send a burst of calls in several messages.
_random_bytes = getattr(os, "getrandom", os.urandom)

_forks = 0
_fork_gate = new_lock()
_own_threads: set[int] = set()
#: Marks the thread that gRPC starts for futures, which inherits the context of the first one.
serves_futures = ContextVar("serves_futures", default=False)
#: For how long each busy thread may delay a fork.
_busy_threads: dict[int, float] = {}


def current_process() -> Process:
    """A process ID can be reused, and a server written in C may fork without Python's hooks."""
    return os.getpid(), _forks


def new_uuid() -> str:
    return str(uuid.UUID(bytes=_random_bytes(16), version=4))


def uses_gevent() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and monkey.is_anything_patched()


def uses_eventlet() -> bool:
    patcher = sys.modules.get("eventlet.patcher")
    return patcher is not None and patcher.is_monkey_patched("thread")


def start_thread(run: Callable[[], None]) -> None:
    """Starts a daemon thread. Unlike `threading`, this takes no lock that a signal could leak."""

    def main() -> None:
        _own_threads.add(_thread_id())
        try:
            run()
        finally:
            _own_threads.discard(_thread_id())

    _start_new_thread(main, ())


def can_wait() -> bool:
    """False in a destructor that has interrupted a client's thread, or runs after they stopped."""
    return not (_thread_id() in _own_threads or serves_futures.get() or sys.is_finalizing())


def between_forks[Result](work: Callable[[], Result], *, may_block: bool = False) -> Result:
    """Delays forks during `work`, because a child would inherit the locks that gRPC holds."""
    with _fork_gate:
        _busy_threads[_thread_id()] = _CALL_START_SECONDS if may_block else _FORK_DELAY_SECONDS_MAX
    try:
        return work()
    finally:
        _busy_threads.pop(_thread_id(), None)


def _before_fork() -> None:
    _fork_gate.acquire()
    start = time.monotonic()
    while max([0, *_busy_threads.values()]) > time.monotonic() - start:
        _sleep(0.001)


def _in_child() -> None:
    global _forks, _fork_gate
    _forks += 1
    _fork_gate = new_lock()
    _own_threads.clear()
    _busy_threads.clear()


# The hook of `logging` takes a lock that gRPC needs. This later one runs before it.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=_before_fork, after_in_parent=lambda: _fork_gate.release(), after_in_child=_in_child
    )
