"""Tracks and renews the TTL of a lock or a reservation, by the rules of docs/guides/locks.md."""

import dis
import math
import sys
import time
import weakref
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any, Concatenate, overload

from ._arguments import build, checked_time, duration
from ._call import Call
from ._core import Core, Handle
from ._errors import AtomicError
from ._generated import atomic_pb2 as pb
from ._process import can_wait, current_process
from ._scheduler import CHECK_SECONDS, Pending, until

RENEWAL_SHARE = 1 / 3
#: The rest of a TTL is the margin for a late timer and for a leader whose clock runs fast.
_TRUSTED_SHARE = 0.9
#: The leader rounds group time down to this unit.
_STAMP_SECONDS = 0.001
_PATIENCE_SECONDS_MIN = 0.25

ENDED = "has expired or was ended by another caller, and may have another holder"
INHERITED = "belongs to the parent process; take one of your own"
_EXPIRING = "was not renewed in time, and is about to expire; use a longer TTL to outlast outages"
_STOPPED = "cannot be renewed or released, because its client has stopped"


class Lease:
    """The time for which a grant lasts for certain. Its coroutines run in the core."""

    def __init__(self, core: Core, id: str, ttl: timedelta, sent_at: float) -> None:
        self.core = core
        self.id = id
        #: Set by the holder when it begins to end the lease, which then can no longer be lost.
        self.is_ended = False
        #: A renewal or a report has found it gone, although its TTL cannot have passed.
        self.is_broken = False
        #: Happens after the end, and after a loss that the core has seen.
        self.over: Pending[None] = Pending()
        #: What the holder keeps alive while it works. Renewal stops without it.
        self.holder: weakref.ref[Any] | None = None
        self._loss: str | None = None
        self.ttl = ttl
        #: Extensions in progress or with an unknown outcome. Any of them may be applied last.
        self._extensions_in_doubt = 0
        self._shortest_ttl = ttl.total_seconds()
        self._changed: Pending[None] = Pending()
        self._trusted_until = self._renew_at = 0.0
        self._confirm(sent_at)

    @property
    def loss(self) -> str | None:
        """Why the holder must stop its work, if it must. Any thread may ask."""
        if self.core.process != current_process():
            return INHERITED
        if self._loss is None and not self.is_ended:
            if self.core.transport.closing.is_done:
                self._loss = _STOPPED
            elif self.trusted_seconds() <= 0:
                self._loss = _EXPIRING
        return self._loss

    def lose(self, cause: str) -> None:
        self._loss = self._loss or cause

    def find_gone(self) -> None:
        """Records that the group no longer has the lease. It runs in the core."""
        self.is_broken |= self.trusted_seconds() > 0
        self.lose(ENDED)
        self.over.finish(None)

    def end(self) -> None:
        self._loss, self.is_ended = self.loss, True

    def trusted_seconds(self) -> float:
        return self._trusted_until - self.core.clock.now()

    async def keep(self) -> None:
        """Renews the lease until it is ended or lost, or its holder is gone."""
        while not self.is_ended and self.loss is None:
            if self.holder is not None and self.holder() is None:
                return
            seconds = min(self._renew_at - self.core.clock.now(), self.trusted_seconds())
            if seconds > 0:
                self._changed = Pending()
                await until(self.over, self._changed, self.core.transport.closing, seconds=seconds)
            else:
                with suppress(AtomicError):
                    await self.extend(self.ttl, self.trusted_seconds())
        self.over.finish(None)

    async def extend(self, ttl: timedelta, timeout: float) -> bool:
        core, seconds = self.core, ttl.total_seconds()
        call = extension(self.id, ttl, timeout)
        self._shortest_ttl = (
            min(self._shortest_ttl, seconds) if self._extensions_in_doubt else seconds
        )
        self._extensions_in_doubt += 1
        self.ttl = ttl
        # A shorter TTL takes effect before its response arrives.
        self._trusted_until = min(self._trusted_until, _trusted_end(core.clock.now(), seconds))
        try:
            core.follow_ups.submit(call)
            # With a short TTL, there must be time to try another member.
            patience = max(seconds / 6, _PATIENCE_SECONDS_MIN)
            while not core.transport.has_ended(call):
                await until(call, seconds=min(patience, call.deadline - time.monotonic()))
                call.is_abandoned = self.is_ended
                if not call.is_done and time.monotonic() < call.deadline:
                    core.transport.leave_if_silent(patience)
                    patience *= 1.5
            applied: bool = call.result().applied
        except AtomicError as error:
            self._extensions_in_doubt -= not error.may_be_applied
            self._renew_at = core.clock.now() + self.trusted_seconds() / 4
            if not self.is_ended:
                raise
            return False
        finally:
            self._changed.finish(None)
        self._extensions_in_doubt -= 1
        # A loss that has happened meanwhile must stay.
        is_lost = self.loss is not None
        if applied:
            self._confirm(call.sent_at)
        elif not self.is_ended:
            self.find_gone()
        if is_lost or not applied:
            self.over.finish(None)
        return applied

    def _confirm(self, sent_at: float) -> None:
        self._trusted_until = _trusted_end(sent_at, self._shortest_ttl)
        self._renew_at = sent_at + self._shortest_ttl * RENEWAL_SHARE


def extension(id: str, ttl: timedelta, timeout: float) -> Call:
    request = build(pb.ExtendRequest, reservation_id=id, ttl=duration("ttl", ttl))
    return follow_up("extend", request, timeout)


def follow_up(kind: str, request: Any, timeout: float, *, is_cleanup: bool = False) -> Call:
    call = Call(kind, request, timeout, is_write=True)
    call.keeps_trying, call.is_cleanup = True, is_cleanup
    return call


async def wait_lost(handle: Handle, lease: Lease, timeout: timedelta | None) -> bool:
    """Runs in the caller."""
    seconds = math.inf if timeout is None else checked_time("timeout", timeout).total_seconds()
    deadline = time.monotonic() + seconds
    while lease.loss is None and not lease.is_ended and seconds > 0 and can_wait():
        await handle.wait(
            lease.core, lease.over, min(seconds, lease.trusted_seconds(), CHECK_SECONDS)
        )
        seconds = deadline - time.monotonic()
    return lease.loss is not None


class BlockExit[**Arguments, Result]:
    """Decorates `__exit__`, so that the core can tell when a `with` block has been left.

    A signal handler can raise before the first line of `__exit__` runs. But the interpreter looks
    the method up on entering the block, and holds the only reference to it until it leaves.
    """

    def __init__(self, method: Callable[Concatenate[Any, Arguments], Result]) -> None:
        self._method = method

    @overload
    def __get__(
        self, holder: None, owner: type
    ) -> Callable[Concatenate[Any, Arguments], Result]: ...
    @overload
    def __get__(self, holder: object, owner: type) -> Callable[Arguments, Result]: ...
    def __get__(self, holder: Any, owner: type | None = None) -> Any:
        if holder is None:
            return self._method
        bound = partial(self._method, holder)
        # ExitStack looks it up too, but `pop_all` may drop it while the work goes on.
        frame = sys._getframe(1)
        if dis.opname[frame.f_code.co_code[frame.f_lasti]] == "LOAD_SPECIAL":
            holder._block = weakref.ref(bound)
        return bound


def block_of(holder: Any) -> weakref.ref[Any]:
    """Returns what lives as long as the `with` block that is being entered, or else `holder`."""
    block: weakref.ref[Any] | None = getattr(holder, "_block", None)
    return block if block is not None and block() is not None else weakref.ref(holder)


def _trusted_end(sent_at: float, ttl: float) -> float:
    return sent_at + ttl * _TRUSTED_SHARE - _STAMP_SECONDS
