"""Amounts that are held in counters until their actual cost is known."""

import weakref
from collections.abc import Sequence
from datetime import timedelta
from typing import Any, Self

from ._arguments import checked_time
from ._bill import Bill
from ._call import Call
from ._core import Handle
from ._errors import AtomicError, closed_error
from ._generated import atomic_pb2 as pb
from ._lease import INHERITED, BlockExit, Lease, block_of, wait_lost
from ._process import current_process
from ._results import optional
from ._scheduler import Pending

_TTL_MAX = timedelta(days=36_525)
_DENIED = "was denied, because a key would exceed its maximum; check `applied` first"


class AsyncReservation:
    """The result of `reserve`. Leaving its `async with` block calls `release`.

    Attributes:
        applied: False if a key would exceed its maximum. Nothing is held then.
        id: With it, any client can settle or extend the reservation, unless you `spend`.
        values: The value of each key after the call.
        failed_index: The position of the hold that did not fit, or None.
    """

    def __init__(self, handle: Handle, bill: Bill, call: Call, ttl: timedelta, renew: bool) -> None:
        self._bill = bill
        reply: pb.ReserveResponse = call.result()
        self.id = bill.id
        self.applied: bool = reply.applied
        self.values: tuple[int, ...] = tuple(reply.values)
        self.failed_index: int | None = optional(reply, "failed_index")
        self._handle = handle
        self._core = bill.core
        self._lease = bill.lease = Lease(bill.core, bill.id, ttl, call.sent_at)
        self._lease.holder = weakref.ref(self)
        if not self.applied:
            self._lease.lose(_DENIED)
        elif renew:
            self._core.spawn(bill.renew(self._lease))

    def __bool__(self) -> bool:
        return self.applied

    @property
    def lost(self) -> bool:
        """True before the reservation can have expired: after 90 % of the TTL without a renewal.

        Also true if it was denied, if an extension or a report finds it gone, if the client is
        closed, and in a forked child. It no longer changes once `settle` or `release` was called.
        """
        return self._lease.loss is not None

    def check(self) -> None:
        """Raises AtomicError "reservationLost" if `lost` is true."""
        if loss := self._lease.loss:
            raise AtomicError("reservationLost", f"the reservation {self.id!r} {loss}")

    async def wait_lost(self, timeout: timedelta | None = None) -> bool:
        """Waits until the reservation is lost or ended, or for `timeout`, and returns `lost`."""
        return await wait_lost(self._handle, self._lease, timeout)

    def spend(self, amounts: int | Sequence[int]) -> None:
        """Records usage, with one amount for each hold. It does not wait, and the amounts add up.

        `release` charges the sum, even if the reservation has expired by then. No other caller may
        settle the reservation after this.

        The client reports usage to the servers once it is a second old. If the process dies, the
        reservation's expiry charges what was reported. A report does not renew the reservation.

        Raises AtomicError "reservationLost" if it was denied, ended, or inherited through a fork,
        and "invalidArgument" if you chose its ID.
        """
        if not self.applied or self._is_inherited():
            cause = INHERITED if self.applied else _DENIED
            raise AtomicError("reservationLost", f"the reservation {self.id!r} {cause}")
        if self._core.transport.closing.is_done:
            raise closed_error()
        self._bill.spend(amounts)

    async def settle(self, amounts: int | Sequence[int]) -> bool:
        """Charges the actual amounts, one for all keys or one for each, in place of those spent.

        Returns False if the reservation had ended, so that nothing was charged. After `spend`, an
        expired reservation is still charged what exceeds the reported usage. Nothing is refunded
        then, and the result is False if the expiry has charged more.

        After a timeout or a cancellation, the settlement continues in the background. If you chose
        the ID, it does not, but `release` tries these amounts again.
        """
        if not self.applied:
            return False
        bill = self._bill
        if self._is_inherited():
            if bill.usage is not None:
                raise AtomicError("invalidArgument", f"the reservation {self.id!r} {INHERITED}")
            bill = self._bill = bill.copy_for(self._handle.core())
        try:
            bill.is_awaited = True
            settled = bill.settle(amounts)
            if await self._wait(settled):
                return settled.result()
        finally:
            bill.is_awaited = False
        raise bill.core.transport.timeout_error("the settlement continues in the background", True)

    async def extend(self, ttl: timedelta) -> bool:
        """Sets a new TTL from now, which renewals then use. Returns False if it had ended."""
        # A TTL that the server rejects must not reach the lease, which would renew with it.
        if not timedelta(0) < checked_time("ttl", ttl) <= _TTL_MAX:
            raise AtomicError("invalidArgument", "ttl: use more than 0, and at most 100 years")
        return await self._extend(ttl, self._core.timeout)

    async def _extend(self, ttl: timedelta, seconds: float) -> bool:
        if not self.applied or self._bill.charged is not None:
            return False
        core = self._handle.core()
        lease = Lease(core, self.id, ttl, 0) if self._is_inherited() else self._lease
        extended = core.spawn(lease.extend(ttl, seconds))
        if await self._handle.wait(core, extended):
            return extended.result()
        raise closed_error(may_be_applied=True)

    async def release(self) -> None:
        """Settles what was spent, and returns the rest, unless the reservation was settled.

        It never raises AtomicError. It waits for at most the client's timeout, and continues in the
        background as `settle` does. What it cannot charge goes to the logger "atomicraft".
        """
        if self.applied and self._bill.charged is None and not self._is_inherited():
            await self._wait(self._bill.release())

    async def __aenter__(self) -> Self:
        self._enter(block_of(self))
        return self

    @BlockExit
    async def __aexit__(self, *_: object) -> None:
        await self.release()

    def __del__(self) -> None:
        if self._bill.usage is not None and not self._is_inherited():
            self._bill.release()

    def _enter(self, block: weakref.ref[Any]) -> None:
        self._lease.holder = block

    def _is_inherited(self) -> bool:
        return self._core.process != current_process()

    async def _wait(self, settled: Pending[bool]) -> bool:
        bill = self._bill
        # A settlement that does not continue ends at the timeout, with an error of its own.
        seconds = bill.core.timeout + (0 if bill.may_continue else 1)
        return settled.is_done or await self._handle.wait(bill.core, settled, seconds)
