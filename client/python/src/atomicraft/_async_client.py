"""The calls of both clients. They check their arguments, submit to the core, and wait."""

import os
import re
import time
from collections.abc import AsyncIterator, Awaitable, Sequence
from datetime import timedelta
from typing import Any, Self, cast

from . import _operations as op
from . import _results as results
from ._arguments import (
    amounts_of,
    build,
    checked_length,
    checked_text,
    checked_time,
    duration,
    key_fields,
)
from ._bill import Bill, Hold
from ._call import Call
from ._core import Handle
from ._errors import AtomicError
from ._generated import atomic_pb2 as pb
from ._lease import extension, follow_up
from ._link import trusted_cas
from ._lock import AsyncLock
from ._operations import Key
from ._process import new_uuid
from ._reservation import AsyncReservation
from ._results import optional, time_in
from ._url import parse_url

DEFAULT_TIMEOUT = timedelta(seconds=10)
DEFAULT_LOCK_TTL = timedelta(seconds=30)
_TRANSACTION_OPERATIONS_MAX = 128
_HOLDS_MAX = 16
_POSITION = re.compile(r"^operations\[(\d+)\]")


class AsyncClient:
    """Share one client among all tasks and event loops. It connects at the first call.

    Every call raises AtomicError if it fails. Its `timeout` includes retries, and defaults to the
    client's. A write counts once; a cancelled one may still be applied. With a `request_id` of 1 to
    64 bytes, the application can repeat a write too: within the group's request window (2 minutes
    by default), it returns the first result. For an event that may come again later, use `once`.
    Values are signed 64-bit integers.

    Args:
        url: atomicraft://USER:PASSWORD@HOST:PORT[,HOST:PORT...], or atomicrafts:// for TLS, with
            the optional parameters ca=FILE and serverNames=NAMES. Default: $ATOMIC_URL. Their
            defaults are $ATOMIC_TLS_CA_FILE and $ATOMIC_TLS_SERVER_NAMES. Without a CA file, the
            client trusts the certificates in the parameter ca-data, or else gRPC's own CAs.
    """

    def __init__(self, url: str | None = None, *, timeout: timedelta = DEFAULT_TIMEOUT) -> None:
        url = os.environ.get("ATOMIC_URL") if url is None else url
        if not url:
            message = "no server is given; pass a URL such as atomicraft://HOST:PORT"
            raise AtomicError("invalidArgument", f"{message}, or set ATOMIC_URL")
        parsed = parse_url(url)
        trusted_cas(parsed)
        self._handle = Handle(parsed, checked_time("timeout", timeout).total_seconds())

    async def add(
        self,
        key: Key,
        delta: int = 1,
        *,
        min: int | None = None,
        max: int | None = None,
        ttl: timedelta | None = None,
        saturate: bool = False,
        once: str | None = None,
        once_ttl: timedelta | None = None,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> results.AddResult:
        """Adds `delta`, unless the sum is outside the bounds; `saturate` stops at the bound then.

        With `saturate`, a value that is already beyond a bound only moves back, and by no more than
        `delta`. `ttl` applies only if the key has none, so repeated calls form a fixed window.

        `once` is the ID of an event, which counts once in the keyspace until `once_ttl` has passed.
        A repeat returns `duplicate`, and no value. With other keys, it raises "alreadyCounted",
        which is final. Each event takes memory on the servers until then.
        """
        operation = op.Add(key, delta, min=min, max=max, ttl=ttl, saturate=saturate)
        if once is None and once_ttl is None:
            return await self.execute(operation, request_id=request_id, timeout=timeout)
        outcome = await self.transaction(
            [operation], once=once, once_ttl=once_ttl, request_id=request_id, timeout=timeout
        )
        if outcome.duplicate:
            return results.AddResult(True, None, None, None, None, duplicate=True)
        return cast(results.AddResult, outcome.results[0])

    async def draw(
        self,
        sources: Sequence[op.Source],
        amount: int,
        *,
        once: str | None = None,
        once_ttl: timedelta | None = None,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> results.DrawResult:
        """Takes `amount` from 1 to 16 counters in order, all or nothing. `once` is as in `add`.

        A source at or beyond its bound gives 0, and is not written. Held amounts count as used. It
        raises "invalidArgument" if a source is a sequence, a rate or a lock, or counts down and has
        open reservations, even if it is not reached, and "upgradePending" before data format 9.
        """
        operation = op.Draw(sources, amount)
        outcome = await self.transaction(
            [operation], once=once, once_ttl=once_ttl, request_id=request_id, timeout=timeout
        )
        if outcome.duplicate:
            return results.DrawResult(True, (), (), duplicate=True)
        return cast(results.DrawResult, outcome.results[0])

    async def get(self, key: Key, *, timeout: timedelta | None = None) -> int:
        """Returns the value, or 0 if the key is absent. Reads are linearizable."""
        return (await self.lookup(key, timeout=timeout)).value

    async def lookup(self, key: Key, *, timeout: timedelta | None = None) -> results.LookupResult:
        """Returns the value, whether the key exists, and its TTL."""
        return await self.execute(op.Get(key), timeout=timeout)

    async def set(
        self,
        key: Key,
        value: int,
        *,
        ttl: timedelta | None = None,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> None:
        """Stores `value`. Without `ttl`, the key no longer expires."""
        operations = [op.Exchange(key, value), op.Expire(key, ttl)]
        await self.transaction(operations, request_id=request_id, timeout=timeout)

    async def exchange(
        self,
        key: Key,
        value: int,
        *,
        ttl: timedelta | None = None,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> int:
        """Stores `value` and returns the previous one. Without `ttl`, the key keeps its TTL."""
        operation = op.Exchange(key, value, ttl=ttl)
        return (await self.execute(operation, request_id=request_id, timeout=timeout)).old_value

    async def create(
        self,
        key: Key,
        value: int,
        *,
        ttl: timedelta | None = None,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> results.CreateResult:
        """Stores `value` only if the key does not exist."""
        operation = op.Exchange(key, value, ttl=ttl, if_absent=True)
        result = await self.execute(operation, request_id=request_id, timeout=timeout)
        return results.CreateResult(result.applied, value if result.applied else result.old_value)

    async def compare_exchange(
        self,
        key: Key,
        *,
        expected_value: int,
        new_value: int,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> results.CompareExchangeResult:
        """Stores `new_value` if the value is `expected_value`. An absent key equals 0."""
        operation = op.CompareExchange(key, expected_value=expected_value, new_value=new_value)
        return await self.execute(operation, request_id=request_id, timeout=timeout)

    async def delete(
        self,
        key: Key,
        *,
        expected_value: int | None = None,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> results.ChangeResult:
        """Deletes the key, or with `expected_value` only a key that has this value."""
        operation = op.Delete(key, expected_value=expected_value)
        return await self.execute(operation, request_id=request_id, timeout=timeout)

    async def expire(
        self,
        key: Key,
        ttl: timedelta | None,
        *,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> results.LookupResult:
        """Sets the TTL of an existing key, or removes it if `ttl` is None."""
        return await self.execute(op.Expire(key, ttl), request_id=request_id, timeout=timeout)

    async def throttle(
        self,
        key: Key,
        *,
        count: int,
        period: timedelta,
        cost: int = 1,
        burst: int | None = None,
        allow_debt: bool = False,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> results.ThrottleResult:
        """Takes `cost` tokens from a bucket that gains `count` in each `period`, up to `burst`.

        `burst` defaults to `count`. A negative cost refunds, and `allow_debt` permits an overdraft.
        """
        operation = op.Throttle(
            key, count=count, period=period, cost=cost, burst=burst, allow_debt=allow_debt
        )
        return await self.execute(operation, request_id=request_id, timeout=timeout)

    async def execute[Result](
        self,
        operation: op.Operation[Result],
        *,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> Result:
        """Runs one operation, such as `Add("views")`."""
        if isinstance(operation, op.Draw):
            outcome = await self.transaction([operation], request_id=request_id, timeout=timeout)
            return cast(Result, outcome.results[0])
        message, is_write = operation._message(), operation._case != "get"
        if is_write and request_id is not None:
            request = pb.BatchRequest(operations=[message])
            call = Call("batch", request, self._seconds(timeout), is_write=True)
        else:
            call = Call("operation", message, self._seconds(timeout), is_write=is_write)
            request_id = None
        call.keeps_trying = operation._corrects_rate()
        return operation._result(getattr(await self._send(call, request_id), operation._case))

    async def transaction(
        self,
        operations: Sequence[op.Operation[Any]],
        *,
        once: str | None = None,
        once_ttl: timedelta | None = None,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> results.TransactionResult:
        """Runs 1 to 128 operations in order, all or nothing.

        `once` and `once_ttl` are as in `add`. `once` and each source of a `Draw` count as one more.
        """
        markers = 0 if once is None and once_ttl is None else 1
        checked_length("operations", operations, _TRANSACTION_OPERATIONS_MAX - markers)
        request = op.transaction_of(operations)
        # The lane could never send a call that has more numbers than a message.
        rows = sum(1 + len(each.draw.sources) for each in request.operations)
        checked_length("operations and sources", range(rows), _TRANSACTION_OPERATIONS_MAX - markers)
        if markers:
            request.operations.insert(0, op.once_of(once, once_ttl))
        # A read-only user may send only reads.
        is_read = request_id is None and all(each.HasField("get") for each in request.operations)
        call = Call("transaction", request, self._seconds(timeout), is_write=not is_read)
        call.keeps_trying = any(each._corrects_rate() for each in operations)
        try:
            reply = await self._send(call, request_id)
        except AtomicError as error:
            text = _POSITION.sub(lambda at: f"operations[{int(at[1]) - markers}]", error.message)
            text = text.removeprefix("operations[-1].")
            raise AtomicError(error.code, text, error.may_be_applied, error.reason) from None
        failed_index = None if reply.applied else reply.failed_index - markers
        if failed_index == -1:
            return results.TransactionResult(True, None, (), duplicate=True)
        pairs = zip(operations, reply.results[markers:], strict=True)
        each_result = tuple([each._result(getattr(result, each._case)) for each, result in pairs])
        return results.TransactionResult(reply.applied, failed_index, each_result)

    async def reserve(
        self,
        holds: Sequence[Hold],
        *,
        ttl: timedelta,
        id: str | None = None,
        keep_on_expiry: bool = False,
        renew: bool = False,
        timeout: timedelta | None = None,
    ) -> AsyncReservation:
        """Holds amounts in 1 to 16 keys, or in none, until they are settled or `ttl` has passed.

        `renew` extends the reservation after each third of `ttl`, until you end it or drop the
        result. Repeating the `id` and the arguments of a live reservation adds nothing, and
        restarts its TTL. Without `id`, a call that fails or is cancelled releases its amounts in
        the background.
        """
        checked_length("holds", holds, _HOLDS_MAX)
        name = new_uuid() if id is None else checked_text("id", id)
        terms = {"ttl": duration("ttl", ttl), "keep_on_expiry": keep_on_expiry}
        parts = [_hold_message(hold) for hold in holds]
        request = build(pb.ReserveRequest, reservation_id=name, holds=parts, **terms)
        call = Call("reserve", request, self._seconds(timeout), is_write=True)
        core = self._handle.core()
        bill = Bill(core, name, holds, keep_on_expiry, is_chosen=id is not None)
        try:
            if id is None:
                core.writes.submit(call)
            else:
                core.spawn(bill.reserve_in_turn(call))
            await self._handle.result(core, call)
            reservation = AsyncReservation(self._handle, bill, call, ttl, renew)
        except BaseException as error:
            had_no_effect = isinstance(error, AtomicError) and not error.may_be_applied
            if id is None and not had_no_effect and not core.scheduler.is_stopped:
                core.spawn(bill.release_after(call), is_cleanup=True)
            raise
        if id is not None:
            # The call may have repeated an older one, whose TTL this holder cannot count.
            try:
                await reservation._extend(ttl, call.deadline - time.monotonic())
            except AtomicError as error:
                raise AtomicError(error.code, error.message, True, error.reason) from None
        return reservation

    async def settle(
        self,
        id: str,
        amounts: int | Sequence[int],
        *,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> bool:
        """Ends a reservation with one amount for all keys, or one each. False if it had ended."""
        each = amounts_of(amounts)
        checked_length("amounts", each, _HOLDS_MAX)
        request = build(pb.SettleRequest, reservation_id=checked_text("id", id), amounts=each)
        return await self._follow_up(
            follow_up("settle", request, self._seconds(timeout)), request_id
        )

    async def extend(
        self,
        id: str,
        ttl: timedelta,
        *,
        request_id: str | None = None,
        timeout: timedelta | None = None,
    ) -> bool:
        """Sets a reservation's TTL from now. Returns False if it had ended."""
        call = extension(checked_text("id", id), ttl, self._seconds(timeout))
        return await self._follow_up(call, request_id)

    def lock(
        self,
        name: str,
        *,
        ttl: timedelta = DEFAULT_LOCK_TTL,
        wait: timedelta | None = None,
        permits: int | None = None,
        shared: bool = False,
        owner: str | None = None,
    ) -> AsyncLock:
        """Returns a lock to acquire. Its holder renews it after each third of `ttl`.

        `wait` is unlimited by default, and zero tries once. `permits` admits that many holders, and
        `shared` any number of other shared ones. `owner` starts the token; default: HOST:PID.
        """
        return AsyncLock(self._handle, name, ttl, wait, permits, shared, owner)

    async def unlock(self, token: str, *, timeout: timedelta | None = None) -> bool:
        """Breaks the lock of another holder. Returns False if the token held none."""
        request = pb.UnlockRequest(token=checked_text("token", token))
        return await self._follow_up(follow_up("unlock", request, self._seconds(timeout)), None)

    async def list_page(
        self,
        prefix: str = "",
        *,
        page_token: str | None = None,
        page_size: int = 100,
        with_spent: bool = False,
        timeout: timedelta | None = None,
    ) -> results.CounterPage:
        """Returns about `page_size` keys, at most 1,000, that start with `prefix`.

        `with_spent` gives each counter's `spent`: its value without the amounts that are held.
        """
        request = build(
            pb.ListRequest,
            prefix=prefix and checked_text("prefix", prefix),
            page_token=page_token and checked_text("page_token", page_token),
            page_size=page_size,
        )
        reply = await self._query("List", request, self._seconds(timeout))
        counters = (results.counter_of(each, with_spent) for each in reply.counters)
        return results.CounterPage(tuple(counters), reply.next_page_token or None)

    async def list(
        self, prefix: str = "", *, with_spent: bool = False
    ) -> AsyncIterator[results.Counter]:
        """Yields each key that starts with `prefix` at least once, in no particular order."""
        token: str | None = ""
        while token is not None:
            page = await self.list_page(prefix, page_token=token, with_spent=with_spent)
            token = page.next_page_token
            for counter in page.counters:
                yield counter

    async def reservations(
        self, prefix: str = "", *, key: Key | None = None
    ) -> AsyncIterator[results.OpenReservation]:
        """Yields the reservations and held locks whose ID has `prefix`, and which hold `key`."""
        name = "" if key is None else checked_text("key", str(key) if type(key) is int else key)
        terms = {"prefix": prefix and checked_text("prefix", prefix), "name": name}
        token: str | None = ""
        while token is not None:
            request = build(pb.ListReservationsRequest, page_token=token, **terms)
            reply = await self._query("ListReservations", request, self._handle.timeout)
            token = reply.next_page_token or None
            for each in reply.reservations:
                holds = tuple((hold.name, hold.amount) for hold in each.holds)
                fence = optional(each, "fence")
                yield results.OpenReservation(
                    each.reservation_id, time_in(each), each.keep_on_expiry, holds, fence
                )

    async def describe(self, key: Key, *, timeout: timedelta | None = None) -> results.Description:
        """Explains a key of any kind, with the holders and waiters of a lock."""
        request = build(pb.DescribeRequest, **key_fields(key))
        reply = await self._query("Describe", request, self._seconds(timeout))
        return results.Description(
            kind=reply.kind,
            value=optional(reply, "value"),
            ttl=time_in(reply),
            text=optional(reply, "text"),
            fields={field.name: field.value for field in reply.fields},
            used_tokens=reply.rate.used_tokens if reply.HasField("rate") else None,
            held=optional(reply, "held"),
            holder_count=reply.holder_count,
            waiter_count=reply.waiter_count,
            holders=tuple(
                results.Holder(each.id, each.amount, time_in(each), optional(each, "fence"))
                for each in reply.holders
            ),
            waiters=tuple(each.token for each in reply.waiters),
        )

    async def close(self) -> None:
        """Fails the calls in progress. Held locks are lost.

        It settles what reservations have spent, waits for unsettled usage until the client's
        timeout, and logs what is lost. Without such usage, it takes at most two seconds.
        """
        await self._handle.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _seconds(self, timeout: timedelta | None) -> float:
        if timeout is None:
            return self._handle.timeout
        return checked_time("timeout", timeout).total_seconds()

    def _send(self, call: Call, request_id: str | None) -> Awaitable[Any]:
        core = self._handle.core()
        lane = core.writes if call.is_write else core.reads
        return self._handle.result(core, lane.submit(_identified(call, request_id)))

    async def _follow_up(self, call: Call, request_id: str | None) -> bool:
        core = self._handle.core()
        core.follow_ups.submit(_identified(call, request_id))
        return bool((await self._handle.result(core, call)).applied)

    def _query(self, method: str, request: object, seconds: float) -> Awaitable[Any]:
        core = self._handle.core()
        return self._handle.result(core, core.query(Call(method, request, seconds, is_write=False)))


def _identified(call: Call, request_id: str | None) -> Call:
    if request_id is not None:
        call.request.request_id = checked_text("request_id", request_id, bytes_max=64)
        call.has_request_id = True
    return call


def _hold_message(hold: Hold) -> pb.Hold:
    ttl = None if hold.ttl is None else duration("ttl", hold.ttl)
    return build(pb.Hold, **key_fields(hold.key), amount=hold.amount, max=hold.max, ttl=ttl)
