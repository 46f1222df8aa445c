"""What the core does for a lock: it waits for the grant, renews it and releases it."""

import math
import time
import weakref
from datetime import timedelta
from itertools import islice
from typing import Any

from ._call import Call
from ._core import Core
from ._errors import AtomicError, busy_error, cause_of
from ._generated import atomic_pb2 as pb
from ._lease import ENDED, RENEWAL_SHARE, Lease, follow_up
from ._process import uses_gevent
from ._scheduler import Pending, until
from ._transport import BACKOFF_SECONDS_MAX, POOL_THREADS

#: Each wait occupies one of a connection's 1,000 streams.
_WAITS_MAX = 512
_WAIT_SECONDS_PER_CALL = 1.0
_SHARED_WAIT_SECONDS = 0.05
_YIELD_SECONDS = 0.001
_STALE_GRANTS_MAX = 5
_ABANDONED = "was released, because its block was left without a release"


class Turn:
    """It has no reference to its holder, so the core can see when that is gone."""

    def __init__(
        self,
        core: Core,
        request: pb.LockRequest,
        ttl: timedelta,
        wait: float,
        block: weakref.ref[Any] | None,
    ) -> None:
        self.core = core
        #: The fencing number, or None if the wait has ended without a grant.
        self.granted: Pending[int | None] = Pending()
        self.released: Pending[None] = Pending()
        self.lease: Lease | None = None
        #: Too many locks wait, so the caller may try again.
        self.is_refused = False
        self._request = request
        self._ttl = ttl
        self._waits_until = time.monotonic() + wait
        self._block = block
        self._call: Call | None = None
        self._needs_unlock = False
        self._is_ending = False
        self._is_reported = False

    def end(self) -> None:
        """Ends the wait or the grant. Any thread may call this, also repeatedly."""
        if self.lease is not None:
            self.lease.end()
        if not self.core.scheduler.is_stopped:
            self.core.scheduler.post(self._end, self.core.follow_ups.is_busy)

    async def run(self) -> None:
        try:
            self.granted.finish(await self._wait_for_grant())
        except Exception as error:
            self.granted.finish(error)
        if self.lease is None:
            self._end()
            return
        await self.lease.keep()
        if self.lease.is_ended:
            self._end()
        elif self.lease.loss is None:
            self.lease.lose(_ABANDONED)
            self._end()
        else:
            self.core.spawn(self._report_loss(self.lease), is_cleanup=True)

    def _end(self) -> None:
        if not self._is_ending:
            self._is_ending = True
            self.core.spawn(self._release(), is_cleanup=True)

    async def _wait_for_grant(self) -> int | None:
        core, stale_grants = self.core, 0
        # A wait that is far from its turn must not delay the release for which the others wait.
        if len(core.waiters.get(self._request.name, ())) > 1:
            await until(seconds=max(min(_YIELD_SECONDS, self._waits_until - time.monotonic()), 0))
        # A try is cheaper than a wait, but futile behind this client's own waiters.
        may_be_free = self._request.name not in core.waiters
        while not self._is_ending:
            is_last = time.monotonic() >= self._waits_until
            try:
                call = await (self._try(is_last) if may_be_free or is_last else self._wait())
                reply = call.result()
            except AtomicError as error:
                seconds = self._waits_until - time.monotonic()
                if error.code == "rangeExhausted":
                    # The group has no fencing number to grant now, but may have one later.
                    if seconds <= 0:
                        return None
                    await until(core.transport.closing, seconds=min(BACKOFF_SECONDS_MAX, seconds))
                    continue
                # A client that has never reached a server may have a wrong URL.
                is_outage = error.code in ("timeout", "tlsFailed", "sessionExpired")
                if is_outage and core.transport.has_connected and seconds > 0:
                    continue
                raise
            may_be_free = reply.acquired
            self._needs_unlock |= reply.acquired
            if not reply.acquired:
                if time.monotonic() >= self._waits_until:
                    return None
            elif core.clock.now() - call.sent_at > self._ttl.total_seconds() * RENEWAL_SHARE:
                # A new call restarts the TTL, or waits again if the grant has expired.
                if (stale_grants := stale_grants + 1) == _STALE_GRANTS_MAX:
                    cause = f"the group responds too slowly to keep the lock {self._request.name!r}"
                    raise AtomicError("lockLost", f"{cause}; use a longer TTL")
            elif not self._is_ending:
                self.lease = Lease(core, self._request.token, self._ttl, call.sent_at)
                self.lease.holder = self._block
                return int(reply.fence)
        return None

    async def _try(self, is_last: bool) -> Call:
        call = self._call = Call("lock", self._request, self.core.timeout, is_write=True)
        call.keeps_trying = not is_last
        await until(self.core.writes.submit(call))
        self._needs_unlock |= isinstance(call.outcome, AtomicError) and call.outcome.may_be_applied
        return call

    async def _wait(self) -> Call:
        core, name, token = self.core, self._request.name, self._request.token
        if core.waiter_count >= _WAITS_MAX:
            self.is_refused = not self._needs_unlock
            raise busy_error(_WAITS_MAX, "calls for locks")
        queue = core.waiters.setdefault(name, {})
        queue[token] = None
        core.waiter_count += 1
        # A token that has waited keeps its place for a moment, which would delay the others.
        self._needs_unlock = True
        request = pb.LockRequest()
        request.CopyFrom(self._request)
        try:
            while True:
                seconds = min(
                    max(self._waits_until - time.monotonic(), 0), self._seconds_per_call()
                )
                call = self._call = Call("Lock", request, seconds + core.timeout, is_write=True)
                await core.transport.repeat(call, time.monotonic() + seconds)
                if (
                    call.result().acquired
                    or self._is_ending
                    or time.monotonic() >= self._waits_until
                ):
                    return call
        finally:
            core.waiter_count -= 1
            del queue[token]
            if not queue:
                del core.waiters[name]

    def _seconds_per_call(self) -> float:
        """Under gevent, waits may have to share threads. The first in line keep theirs."""
        waiters, places = self.core.waiters, POOL_THREADS // 2
        if uses_gevent() and self.core.waiter_count > POOL_THREADS - 2:
            first = islice(waiters[self._request.name], places // len(waiters))
            if self._request.token not in first:
                return _SHARED_WAIT_SECONDS
        return _WAIT_SECONDS_PER_CALL

    async def _release(self) -> None:
        token, lease, call = self._request.token, self.lease, self._call
        if lease is not None:
            lease.end()
            lease.over.finish(None)
            # Unlock would also succeed if someone else had broken the lock. This amount does not.
            is_held = await self._send(
                "settle", pb.SettleRequest(reservation_id=token, amounts=[1])
            )
            if not is_held:
                lease.lose(ENDED)
            await self._report_loss(lease)
        elif call is not None:
            call.is_abandoned = True
            self.core.transport.has_ended(call)
            await until(self.granted)
            if (attempt := call.attempt) is not None:
                # This ends a wait. But it may overtake the request, so another one must follow.
                if call.kind == "Lock":
                    await self._send("unlock", pb.UnlockRequest(token=token))
                await until(attempt)
            if self._needs_unlock:
                await self._send("unlock", pb.UnlockRequest(token=token))
        self.released.finish(None)

    async def _send(self, kind: str, request: Any) -> bool:
        """Repeats a release until the group answers. Returns False if the token held nothing."""
        subject = f"the release of the lock {self._request.name!r}"
        while True:
            try:
                call = self.core.follow_ups.submit(
                    follow_up(kind, request, math.inf, is_cleanup=True)
                )
                await until(call, seconds=self.core.timeout)
                if not call.is_done and self.lease is not None:
                    self.core.warn(f"{subject} is postponed until the group answers")
                await until(call)
                return bool(call.result().applied)
            except AtomicError as error:
                if error.code != "sessionExpired":
                    if self.lease is not None:
                        text = f"{subject} is dropped: {cause_of(error)}"
                        await until(self.core.warn(text), seconds=1)
                    return True

    async def _report_loss(self, lease: Lease) -> None:
        if lease.loss is not None and not self._is_reported:
            self._is_reported = True
            text = f"the lock {self._request.name!r} is lost: it {lease.loss}"
            await until(self.core.warn(text), seconds=1)
