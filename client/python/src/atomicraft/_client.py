"""The blocking client. Its `AsyncClient` blocks where it would suspend, so it needs no loop."""

import functools
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from typing import Any, Concatenate, Self, cast

from ._async_client import DEFAULT_LOCK_TTL, DEFAULT_TIMEOUT, AsyncClient
from ._bill import Hold
from ._lease import BlockExit, block_of
from ._lock import AsyncLock
from ._reservation import AsyncReservation


def _run[Result](work: Awaitable[Result]) -> Result:
    try:
        next(work.__await__())
    except StopIteration as end:
        return cast(Result, end.value)
    raise RuntimeError("a coroutine of the blocking client has suspended")


def _blocking[**Arguments, Result](
    method: Callable[Concatenate[Any, Arguments], Awaitable[Result]],
) -> Callable[Concatenate[Any, Arguments], Result]:
    """Returns a blocking method with the parameters and the docstring of a coroutine."""

    @functools.wraps(method)
    def run(self: Any, /, *args: Arguments.args, **kwargs: Arguments.kwargs) -> Result:
        return _run(method(self._async, *args, **kwargs))

    return run


def _iterating[**Arguments, Item](
    method: Callable[Concatenate[Any, Arguments], AsyncIterator[Item]],
) -> Callable[Concatenate[Any, Arguments], Iterator[Item]]:
    @functools.wraps(method)
    def run(self: Any, /, *args: Arguments.args, **kwargs: Arguments.kwargs) -> Iterator[Item]:
        items = method(self._async, *args, **kwargs)
        # A running event loop would adopt the generator, and close it when the loop ends.
        hooks = sys.get_asyncgen_hooks()
        try:
            sys.set_asyncgen_hooks(None, None)
            step = anext(items)
        finally:
            sys.set_asyncgen_hooks(*hooks)
        with suppress(StopAsyncIteration):
            while True:
                yield _run(step)
                step = anext(items)

    return run


class Client:
    """Share one client among all threads. Its arguments, calls and errors are as in `AsyncClient`.

    It may be created before a fork. The child gets its own connection and session, and neither
    renews nor releases the parent's locks.
    """

    def __init__(self, url: str | None = None, *, timeout: timedelta = DEFAULT_TIMEOUT) -> None:
        self._async = AsyncClient(url, timeout=timeout)
        self._async._handle.is_blocking = True

    add = _blocking(AsyncClient.add)
    draw = _blocking(AsyncClient.draw)
    get = _blocking(AsyncClient.get)
    lookup = _blocking(AsyncClient.lookup)
    set = _blocking(AsyncClient.set)
    exchange = _blocking(AsyncClient.exchange)
    create = _blocking(AsyncClient.create)
    compare_exchange = _blocking(AsyncClient.compare_exchange)
    delete = _blocking(AsyncClient.delete)
    expire = _blocking(AsyncClient.expire)
    throttle = _blocking(AsyncClient.throttle)
    execute = _blocking(AsyncClient.execute)
    transaction = _blocking(AsyncClient.transaction)
    settle = _blocking(AsyncClient.settle)
    extend = _blocking(AsyncClient.extend)
    unlock = _blocking(AsyncClient.unlock)
    list_page = _blocking(AsyncClient.list_page)
    list = _iterating(AsyncClient.list)
    reservations = _iterating(AsyncClient.reservations)
    describe = _blocking(AsyncClient.describe)
    close = _blocking(AsyncClient.close)

    def reserve(
        self,
        holds: Sequence[Hold],
        *,
        ttl: timedelta,
        id: str | None = None,
        keep_on_expiry: bool = False,
        renew: bool = False,
        timeout: timedelta | None = None,
    ) -> Reservation:
        """Holds amounts in 1 to 16 keys, or in none; see `AsyncClient.reserve`."""
        work = self._async.reserve(
            holds, ttl=ttl, id=id, keep_on_expiry=keep_on_expiry, renew=renew, timeout=timeout
        )
        return Reservation(_run(work))

    def lock(
        self,
        name: str,
        *,
        ttl: timedelta = DEFAULT_LOCK_TTL,
        wait: timedelta | None = None,
        permits: int | None = None,
        shared: bool = False,
        owner: str | None = None,
    ) -> Lock:
        """Returns a lock to acquire, which a background thread renews; see `AsyncClient.lock`."""
        lock = self._async.lock(
            name, ttl=ttl, wait=wait, permits=permits, shared=shared, owner=owner
        )
        return Lock(lock)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Lock:
    """One turn at a lock. Use it in `with`, or call `acquire` and `release`; see `AsyncLock`."""

    def __init__(self, lock: AsyncLock) -> None:
        self.name = lock.name
        self.token = lock.token
        self._async = lock

    @property
    def fence(self) -> int:
        """The fencing number, which is higher than that of every earlier holder."""
        return self._async.fence

    @property
    def lost(self) -> bool:
        """True before the lock can have expired: after 90 % of the TTL without a renewal."""
        return self._async.lost

    def check(self) -> None:
        """Raises AtomicError "lockLost" if `lost` is true. Call it before each step of the work."""
        self._async.check()

    acquire = _blocking(AsyncLock.acquire)
    release = _blocking(AsyncLock.release)
    wait_lost = _blocking(AsyncLock.wait_lost)

    def __enter__(self) -> Self:
        _run(self._async._enter(block_of(self)))
        return self

    @BlockExit
    def __exit__(self, error_type: object, *_: object) -> None:
        _run(self._async._exit(error_type))


class Reservation:
    """The result of `reserve`. Leaving its `with` block calls `release`; see `AsyncReservation`."""

    def __init__(self, reservation: AsyncReservation) -> None:
        self.id = reservation.id
        self.applied = reservation.applied
        self.values = reservation.values
        self.failed_index = reservation.failed_index
        self._async = reservation

    def __bool__(self) -> bool:
        return self.applied

    @property
    def lost(self) -> bool:
        """True before the reservation can have expired: after 90 % of the TTL without a renewal."""
        return self._async.lost

    def check(self) -> None:
        """Raises AtomicError "reservationLost" if `lost` is true."""
        self._async.check()

    def spend(self, amounts: int | Sequence[int]) -> None:
        """Records usage, which `release` charges; see `AsyncReservation.spend`."""
        self._async.spend(amounts)

    settle = _blocking(AsyncReservation.settle)
    extend = _blocking(AsyncReservation.extend)
    release = _blocking(AsyncReservation.release)
    wait_lost = _blocking(AsyncReservation.wait_lost)

    def __enter__(self) -> Self:
        self._async._enter(block_of(self))
        return self

    @BlockExit
    def __exit__(self, *_: object) -> None:
        self.release()
