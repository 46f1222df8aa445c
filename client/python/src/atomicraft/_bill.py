"""The usage of one reservation, which is charged at most once, and otherwise logged."""

import math
import sys
import time
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from functools import partial
from operator import add, index
from typing import Any

from ._arguments import amounts_of
from ._call import Call
from ._core import LOGGER, Core
from ._errors import AtomicError, cause_of, closed_error
from ._generated import atomic_pb2 as pb
from ._lease import Lease, follow_up
from ._operations import Add, Key
from ._process import new_reentrant_lock
from ._scheduler import Pending, until
from ._usage import Amounts, Usage

_INT64_MAX = 2**63 - 1


@dataclass(frozen=True)
class Hold:
    """An amount to hold, unless the key would exceed `max`. `ttl` applies if the key has none."""

    key: Key
    amount: int
    _: KW_ONLY
    max: int
    ttl: timedelta | None = None


class Bill:
    """Its coroutines run in the core. Any thread may call the other methods."""

    def __init__(
        self, core: Core, id: str, holds: Sequence[Hold], keep_on_expiry: bool, is_chosen: bool
    ) -> None:
        self.core = core
        self.id = id
        self.holds = tuple(holds)
        #: Set once the reservation is known to be made.
        self.lease: Lease | None = None
        #: None until the first `spend`.
        self.usage: Usage | None = None
        #: Once the group has answered: the amounts that were charged, or none.
        self.charged: Amounts | None = None
        #: A caller of `settle` is waiting, and will learn the result.
        self.is_awaited = False
        self._keep_on_expiry = keep_on_expiry
        self._is_chosen = is_chosen
        self._epoch = core.transport.origin.epoch
        #: Only `spend` takes this, because the core must not wait for an interrupted caller.
        self._spending = new_reentrant_lock()
        self._is_ending = False
        #: `release` settles the amounts of `settle`, or else those spent, or else the substitute.
        self._owed: Amounts | None = None
        self._substitute = (0,) * len(self.holds)
        self._release: Pending[bool] | None = None
        self._running: tuple[Amounts, Pending[None]] | None = None
        self._call: Call | None = None
        self._in_doubt = False
        #: A settlement has found no reservation. The failure of what follows is then final.
        self._is_gone = False
        self._failure: AtomicError | None = None
        #: The positions of the keys that a failed late charge has left nothing to add to.
        self._charged_keys: set[int] = set()

    @property
    def may_continue(self) -> bool:
        """A late settlement could end a chosen ID's next reservation."""
        return not self._is_chosen

    def spend(self, amounts: int | Sequence[int]) -> None:
        if self._is_chosen:
            cause = "two callers can hold the same ID, and one would lose its usage"
            raise AtomicError("invalidArgument", f"{cause}; to spend, reserve without `id`")
        each = self._checked(amounts, may_share=False)
        with self._spending:
            # Repeats if a signal handler has spent in between.
            while not self._is_ending:
                usage = self.usage or self._begin_usage()
                before = usage.totals
                sums = self._checked(list(map(add, before, each, strict=True)))
                usage.mark_unreported()
                if usage.totals is before:
                    usage.totals = sums
                    break
        # This comes last, because an end in between may have missed the amounts.
        if self._is_ending:
            self._end_usage()
            message = f"the reservation {self.id!r} was settled or released; spend before that"
            raise AtomicError("reservationLost", message)

    def settle(self, amounts: int | Sequence[int]) -> Pending[bool]:
        # If the amounts are invalid, the cost is not known, so the estimate stands in for it.
        self._substitute = tuple(hold.amount for hold in self.holds)
        each = self._owed = self._checked(amounts)
        self._is_ending = True
        return self._start(each)

    def release(self) -> Pending[bool]:
        self._is_ending = True
        spent = self.usage and self.usage.totals
        self._release = self._release or self._start(self._owed or spent or self._substitute)
        return self._release

    def copy_for(self, core: Core) -> Bill:
        """Returns a bill with which a forked child can settle."""
        return Bill(core, self.id, self.holds, self._keep_on_expiry, self._is_chosen)

    async def renew(self, lease: Lease) -> None:
        await lease.keep()
        # The holder is gone, or a signal handler has raised just as it left its block.
        if lease.loss is None and self.usage is not None:
            self.release()

    async def reserve_in_turn(self, reserve: Call) -> None:
        """An earlier settlement with this ID must not end the new reservation."""
        transport = self.core.transport
        while (earlier := self.core.settling.get(self.id)) and not transport.has_ended(reserve):
            await transport.result_during(reserve, next(iter(earlier)))
        try:
            self.core.writes.submit(reserve)
        except AtomicError as error:
            reserve.finish(error)

    async def release_after(self, reserve: Call) -> None:
        """Releases what a call has reserved for a caller who did not get the result."""
        reserve.is_abandoned = True
        self.core.transport.has_ended(reserve)
        if reserve.attempt is not None:
            await until(reserve.attempt)
        outcome: Any = reserve.outcome
        if outcome.may_be_applied if isinstance(outcome, AtomicError) else outcome.applied:
            self.release()

    def _begin_usage(self) -> Usage:
        new = Usage(self.id, len(self.holds), self._on_gone)
        # A signal handler may have spent in between.
        usage = self.usage = self.usage or new
        self.core.unsettled[self] = self.release
        self.core.owed[usage] = lambda: self._subject(usage.totals)
        self.core.reporter.add(usage)
        return usage

    def _end_usage(self) -> None:
        """From now on, the settlement stands for the usage."""
        if self.usage is not None:
            self.core.reporter.remove(self.usage)
            self.core.owed.pop(self.usage, None)

    def _on_gone(self) -> None:
        # The holder's own settlement can overtake a report.
        if self.lease is not None and not self._is_ending:
            self.lease.find_gone()

    def _has_amounts(self, amounts: Amounts) -> bool:
        """Whether the settlement charges anything, or the expiry does after `spend`."""
        usage = self.usage
        return any(amounts) or (usage is not None and (self._keep_on_expiry or any(usage.assumed)))

    def _start(self, amounts: Amounts) -> Pending[bool]:
        if self.lease is not None:
            self.lease.end()
        result: Pending[bool] = Pending()
        if self.charged is not None:
            result.finish(self._failure or self.charged == amounts)
        elif self.core.scheduler.is_stopped or sys.is_finalizing():
            if any(amounts) and self._running is None:
                LOGGER.warning("%s is dropped: its client has stopped", self._subject(amounts))
            result.finish(closed_error(self._in_doubt))
        else:
            deadline = math.inf if self.may_continue else time.monotonic() + self.core.timeout
            if self._keep_on_expiry or self._has_amounts(amounts):
                self.core.owed[self] = partial(self._subject, amounts)
            self._end_usage()
            task = self._settle_in_turn(amounts, deadline)
            return self.core.spawn(task, is_cleanup=True, can_wait=self.core.follow_ups.is_busy)
        return result

    async def _settle_in_turn(self, amounts: Amounts, deadline: float) -> bool:
        self.core.unsettled.pop(self, None)
        if self.lease is not None:
            self.lease.over.finish(None)
        ended: Pending[None] = Pending()
        same_id = self.core.settling.setdefault(self.id, set())
        same_id.add(ended)
        try:
            while self._running is not None and not self._running[1].is_done:
                call = self._call
                is_replaced = self._running[0] != amounts and not self._is_gone
                if is_replaced and call is not None and not call.may_be_applied:
                    call.finish(AtomicError("timeout", "a later call to settle has replaced it"))
                await until(self._running[1])
            if self.charged is None:
                self._running = amounts, ended
                await self._settle(amounts, deadline)
            if self._failure is not None:
                raise self._failure
            return self.charged == amounts
        finally:
            same_id.remove(ended)
            if not same_id:
                del self.core.settling[self.id]
            if self._running is None or self._running[1] is ended or self.charged is not None:
                self.core.owed.pop(self, None)
            ended.finish(None)

    async def _settle(self, amounts: Amounts, deadline: float) -> None:
        had_doubt = self._in_doubt
        try:
            if await self._send_settlement(amounts, deadline):
                self.charged = amounts
                return
            self._is_gone = True
            # Only the result of the last report tells what the expiry has charged.
            if self.usage is not None and self.usage.reported is not None:
                await until(self.usage.reported)
            has_amounts = self._has_amounts(amounts)
            if self._in_doubt and not had_doubt and has_amounts:
                raise AtomicError("sessionExpired", "the settlement's session was lost", True)
            self.charged = amounts if has_amounts and await self._make_up_for(amounts) else ()
        except AtomicError as error:
            self._in_doubt |= error.may_be_applied
            if self._is_gone:
                self._failure, self.charged = error, ()
            is_dropped = error.code in ("timeout", "tlsFailed", "closed", "busy")
            state = "dropped" if is_dropped else "rejected"
            cause = cause_of(error)
            await self._warn(amounts, f"is {'in doubt' if self._in_doubt else state}: {cause}")
            raise

    async def _make_up_for(self, amounts: Amounts) -> bool:
        """Charges a settlement that has found no reservation, or else logs it and returns False."""
        if doubt := self._doubt():
            await self._warn(amounts, f"is in doubt: {doubt}")
        elif self.usage is not None:
            return await self._charge_late(amounts, self.usage)
        elif not self.is_awaited:
            await self._warn(amounts, "is dropped: the reservation had expired or ended")
        return False

    def _doubt(self) -> str | None:
        """Returns why a settlement that has found no reservation may be charged all the same."""
        if self._in_doubt:
            return "an earlier attempt may have charged it"
        if self.usage is None or self.lease is None:
            return None
        if self._epoch != self.core.transport.origin.epoch:
            return "the group has been recovered since the reservation was made"
        if self.lease.is_broken or self.lease.trusted_seconds() > 0:
            return "the reservation has ended before its TTL"
        return None

    async def _send_settlement(self, amounts: Amounts, deadline: float) -> bool:
        """Unlike an add, it can be repeated in another session, because it ends its reservation."""
        shared = amounts[:1] if len(set(amounts)) == 1 else amounts
        request = pb.SettleRequest(reservation_id=self.id, amounts=shared)
        while True:
            call = follow_up("settle", request, deadline - time.monotonic(), is_cleanup=True)
            try:
                return bool(
                    (await self._result(self.core.follow_ups.submit(call), amounts)).applied
                )
            except AtomicError as error:
                if error.code != "sessionExpired":
                    raise
                self._in_doubt |= error.may_be_applied

    async def _charge_late(self, amounts: Amounts, usage: Usage) -> bool:
        """Adds to each key what the expiry has not charged, and takes a report in doubt as charged.

        It refunds nothing, and returns False if the expiry has charged more.
        """
        adds: dict[int, Call] = {}
        excess = [0] * len(amounts)
        for at, (hold, amount) in enumerate(zip(self.holds, amounts, strict=True)):
            rest = amount - max(usage.assumed[at], hold.amount if self._keep_on_expiry else 0)
            if rest > 0:
                request = Add(hold.key, rest, ttl=hold.ttl)._message()
                adds[at] = Call("operation", request, math.inf, is_write=True)
                adds[at].is_cleanup = True
            # Otherwise this is a release, whose holder has asked for the estimate to stay.
            elif self._owed is not None:
                excess[at] = -rest
        await self._add_each(adds, amounts)
        if usage.assumed != usage.recorded:
            cause = "a report has lost its result, and the client takes its totals as charged"
            await self._warn(amounts, f"is in doubt: {cause}")
        if any(excess):
            cause = f"the expiry has charged {excess} more, and nothing is refunded"
            await self._warn(amounts, f"is exceeded: {cause}")
        return not any(excess)

    async def _add_each(self, adds: dict[int, Call], amounts: Amounts) -> None:
        """Each key succeeds or fails alone. Raises an error of those that have failed."""
        for call in adds.values():
            try:
                self.core.writes.submit(call)
            except AtomicError as error:
                call.finish(error)
        errors: dict[int, AtomicError] = {}
        for at, call in adds.items():
            try:
                await self._result(call, amounts)
            except AtomicError as error:
                errors[at] = error
        if errors:
            self._charged_keys = set(range(len(amounts))) - errors.keys()
            raise max(errors.values(), key=lambda error: error.may_be_applied)

    async def _result(self, call: Call, amounts: Amounts) -> Any:
        self._call = call
        if call.deadline == math.inf:
            await until(call, seconds=self.core.timeout)
            if not call.is_done and not self.core.transport.closing.is_done:
                self.core.warn(f"{self._subject(amounts)} is postponed until the group answers")
        await until(call)
        return call.result()

    async def _warn(self, amounts: Amounts, text: str) -> None:
        self.core.owed.pop(self, None)
        await until(self.core.warn(f"{self._subject(amounts)} {text}"), seconds=1)

    def _subject(self, amounts: Amounts) -> str:
        """Names a settlement in a warning, with all that is needed to repeat it by hand."""
        parts = []
        for at, (hold, amount) in enumerate(zip(self.holds, amounts, strict=True)):
            part = f"{hold.key!r}: {amount}"
            if self.usage is not None:
                bounds = sorted({self.usage.recorded[at], self.usage.assumed[at]})
                part += f" with {' to '.join(map(str, bounds))} recorded"
            if self._keep_on_expiry:
                part += f" {'and' if self.usage else 'with'} {hold.amount} kept"
            if at not in self._charged_keys:
                parts.append(part)
        return f"the settlement of {self.id!r} ({', '.join(parts)})"

    def _checked(self, amounts: int | Sequence[int], may_share: bool = True) -> Amounts:
        each = amounts_of(amounts)
        count = len(self.holds)
        if len(each) != count and not (may_share and len(each) == 1):
            remedy = "one amount, or one for each hold" if may_share else "one amount for each hold"
            raise AtomicError("invalidArgument", f"amounts: give {remedy}; there are {count}")
        try:
            numbers = tuple(map(index, each))
        except TypeError:
            numbers = (-1,)
        if min(numbers) < 0 or max(numbers) > _INT64_MAX:
            raise AtomicError(
                "invalidArgument", "amounts: use integers from 0 to 2**63 - 1, in sum"
            )
        return numbers * (count // len(numbers))
