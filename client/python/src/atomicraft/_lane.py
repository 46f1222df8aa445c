"""Sends concurrent calls in shared messages, and makes their writes exactly-once."""

import math
import time
from collections import deque
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from ._call import Call
from ._errors import AtomicError, busy_error, without_position
from ._failure import Failure, failure_of_detail
from ._generated import atomic_pb2 as pb
from ._link import Link
from ._process import uses_gevent
from ._scheduler import Pending, until
from ._transport import Pace, Transport

WAITING_MAX = 65_536
_BATCH_OPERATIONS_MAX = 128
_MESSAGE_CALLS_MAX = 128
MESSAGE_NUMBERS_MAX = 1_024
#: Of the server's 128 KiB, this leaves enough for the fields around the calls.
_MESSAGE_BYTES_MAX = 120 * 1_024
_WINDOW_NUMBERS = 8_192
#: A search for calls that have timed out reads the whole queue, so a long queue gets fewer.
_SWEEP_SECONDS_PER_CALL = 1e-5
_RECOVERED = Failure("sessionExpired", "the group was recovered during the call")


@dataclass(eq=False, slots=True)
class _Batch:
    """One `SessionCall`: a single call, or the plain operations of several."""

    calls: list[Call]
    numbers: int = 0
    size: int = 0
    #: The first of its sequence numbers, or 0 until it is sent in the present session.
    sequence: int = 0
    in_doubt: bool = False
    is_shortened: bool = False


class Lane:
    """Has one message in flight, which keeps the order. Later calls gather for the next one."""

    def __init__(self, transport: Transport, method: str, *, is_write: bool) -> None:
        self.session_id = 0
        self._transport = transport
        self._scheduler = transport.scheduler
        self._method = method
        self._is_write = is_write
        self._epoch = 0
        self._next_sequence = 1
        self._queue: deque[Call] = deque()
        self._batches: list[_Batch] = []
        self._is_sending = False
        self._is_in_flight = False
        self._sweep_at = math.inf
        self._sweep_timer = -1
        self._may_linger = True

    def submit(self, call: Call) -> Call:
        """Any thread may submit. Raises AtomicError "busy" if the queue is full."""
        if len(self._queue) >= WAITING_MAX:
            raise busy_error(WAITING_MAX, "calls")
        if not self._transport.rejects(call):
            self._queue.append(call)
            if self._transport.closing.is_done:
                self._scheduler.post(partial(self._transport.has_ended, call))
            if not self._is_sending or call.deadline < self._sweep_at:
                self._scheduler.post(partial(self._wake, call.deadline))
        return call

    def is_busy(self) -> bool:
        """Whether a new call would have to wait for the response to an attempt."""
        return self._is_in_flight

    def calls(self) -> list[Call]:
        return [call for batch in self._batches for call in batch.calls] + list(self._queue)

    def sweep(self) -> None:
        """Ends the calls whose time is up, also while an attempt is in flight."""
        self._sweep_at = math.inf
        # Other threads append meanwhile, so the queue stays the same object.
        taken = [self._queue.popleft() for _ in range(len(self._queue))]
        self._queue.extendleft(reversed(self._live(taken)))
        if calls := self._live(self.calls()):
            earliest = time.monotonic() + len(calls) * _SWEEP_SECONDS_PER_CALL
            self._wake(max(earliest, min(call.deadline for call in calls)))

    def _wake(self, deadline: float) -> None:
        if deadline < self._sweep_at:
            self._sweep_at = deadline
            self._scheduler.cancel(self._sweep_timer)
            self._sweep_timer = self._scheduler.call_later(deadline - time.monotonic(), self.sweep)
        if not self._is_sending:
            self._is_sending = self._may_linger = True
            self._scheduler.spawn(self._send_all())

    def _live(self, calls: list[Call]) -> list[Call]:
        return [call for call in calls if not self._transport.has_ended(call)]

    async def _send_all(self) -> None:
        pace = Pace()
        while self._is_sending:
            try:
                failure = await self._advance(pace)
            except Exception as error:  # Such as a response that does not match its request.
                failure = Failure("rejected", f"the call has failed: {error!r}", is_unknown=True)
                self._fail([call for batch in self._batches for call in batch.calls], failure)
            if failure is not None:
                await until(seconds=pace.delay_after(failure))
            # A caller that has seen the flag set has already appended its call.
            self._is_sending = False
            self._is_sending = bool(self._batches or self._queue)

    async def _advance(self, pace: Pace) -> Failure | None:
        """Takes the next step of connecting, registering or sending. Returns why it must pause."""
        # The tasks of settlements and locks pass their results on first.
        await until(seconds=0)
        # Callers that have just got results may join. Otherwise each call takes two round trips.
        if len(self._scheduler.waking) > 1 and self._may_linger:
            await self._scheduler.until_callers_run()
        if self.session_id and self._epoch != self._transport.origin.epoch:
            self._end_session(_RECOVERED)
        self._gather()
        # The next message is full already, or the callers of this one go on to other lanes.
        self._may_linger = not self._queue and self._method != "SessionFollowUps"
        if not self._batches:
            return None
        link = self._transport.connection()
        if isinstance(link, Pending):
            await until(link)
            if failure := link.result():
                self._fail(self.calls(), failure)
            return None
        if self.session_id or not self._is_write:
            return await self._send(link, pace)
        request = pb.RegisterSessionRequest()
        await until(
            attempt := link.send("RegisterSession", request, pace.patience, takes_worker=True)
        )
        if isinstance(outcome := attempt.result(), Failure):
            self._fail(self.calls(), replace(outcome, is_unknown=False))
            return outcome
        self.session_id, self._next_sequence = outcome.session_id, 1
        self._epoch = self._transport.origin.epoch
        return None

    def _gather(self) -> None:
        """Fills the next message: first the batches to resend, and then new calls."""
        for batch in self._batches:
            live = self._live(batch.calls)
            # A batch in doubt must stay unchanged. Any other must lose the operations whose
            # callers were told that they had no effect.
            if not (live and batch.in_doubt):
                batch.is_shortened |= batch.sequence != 0 and len(live) < len(batch.calls)
                batch.calls = live
        batches = self._batches = [batch for batch in self._batches if batch.calls]
        numbers = MESSAGE_NUMBERS_MAX - sum(batch.numbers for batch in batches)
        size = _MESSAGE_BYTES_MAX - sum(batch.size for batch in batches)
        if self._next_sequence - self._lowest_pending() > _WINDOW_NUMBERS - MESSAGE_NUMBERS_MAX:
            return
        # Batches run in any order, so a second shared one could reorder the operations.
        shared = next((batch for batch in batches if batch.calls[0].kind == "operation"), None)
        while self._queue and len(batches) < _MESSAGE_CALLS_MAX:
            call = self._queue[0]
            if not self._transport.has_ended(call):
                call_numbers, call_size = _numbers_of(call), call.request.ByteSize() + 4
                numbers, size = numbers - call_numbers, size - call_size
                if numbers < 0 or size < 0:
                    return
                if call.kind != "operation":
                    batches.append(_Batch([call], call_numbers, call_size))
                elif shared is None:
                    batches.append(shared := _Batch([call], 1, call_size))
                elif shared.sequence or len(shared.calls) == _BATCH_OPERATIONS_MAX:
                    return
                else:
                    shared.calls.append(call)
                    shared.numbers += 1
                    shared.size += call_size
            self._queue.popleft()

    def _lowest_pending(self) -> int:
        """All lower numbers have ended, so the group may reject late copies of them."""
        numbered = (batch.sequence for batch in self._batches if batch.sequence)
        return min(numbered, default=self._next_sequence)

    def _message(self) -> Any:
        message = getattr(pb, f"{self._method}Request")()
        if self._is_write:
            message.session_id, message.lowest_pending = self.session_id, self._lowest_pending()
        now = self._scheduler.clock.now()
        for batch in self._batches:
            first = batch.calls[0]
            if self._is_write and not batch.sequence:
                # A resend returns the stored result, so a TTL counts from here.
                batch.sequence, first.sent_at = self._next_sequence, now
                self._next_sequence += batch.numbers
            part = message.calls.add(sequence=batch.sequence)
            if first.kind == "operation":
                part.batch.operations.extend([call.request for call in batch.calls])
            else:
                getattr(part, first.kind).CopyFrom(first.request)
        return message

    async def _send(self, link: Link, pace: Pace) -> Failure | None:
        # Unlike a worker's call, a future starts before the last message's callers take the
        # interpreter. With a backlog, the group then works while they do.
        takes_worker = not self._queue or uses_gevent()
        attempt = link.send(self._method, self._message(), pace.patience, takes_worker=takes_worker)
        calls = [call for batch in self._batches for call in batch.calls]
        for call in calls:
            call.attempt = attempt
        self._is_in_flight = True
        await until(attempt)
        self._is_in_flight = False
        for call in calls:
            call.attempt = None
        if self._is_write and self._epoch != self._transport.origin.epoch:
            self._fail([call for call in calls if call.in_doubt], _RECOVERED)
        outcome = attempt.result()
        failures = []
        for at, batch in enumerate(self._batches):
            failure = (
                outcome if isinstance(outcome, Failure) else _deliver(batch, outcome.results[at])
            )
            if failure is not None:
                failures.append(failure)
                batch.in_doubt |= failure.is_unknown
                for call in batch.calls:
                    call.in_doubt = batch.in_doubt
                if failure.code != "sessionExpired":
                    self._fail(batch.calls, failure)
        if len(failures) < len(self._batches):
            self._transport.record_success()
            pace.reset_delay()
        self._batches = [each for each in self._batches if not all(c.is_done for c in each.calls)]
        for failure in failures:
            link.is_left |= failure.blames_member
            if failure.code == "sessionExpired":
                self._end_session(failure)
        link.close_if_left()
        return failures[0] if failures and self._batches else None

    def _fail(self, calls: list[Call], failure: Failure) -> None:
        for call in calls:
            self._transport.record_failure(call, failure)

    def _end_session(self, failure: Failure) -> None:
        """The group would not recognize a write in doubt under new numbers."""
        self.session_id = 0
        for batch in self._batches:
            if batch.in_doubt:
                self._fail(batch.calls, failure)
            batch.sequence = 0


def _numbers_of(call: Call) -> int:
    match call.kind:
        case "operation" | "extend":
            return 1
        case "batch":
            return len(call.request.operations)
        case "transaction":
            return sum(1 + len(each.draw.sources) for each in call.request.operations)
        case "reserve":
            return 1 + len(call.request.holds)
        case "settle":
            return 1 + len(call.request.amounts)
        case "report_usage":
            return sum(1 + len(usage.totals) for usage in call.request.usages)
        case _:
            return 2


def _deliver(batch: _Batch, result: pb.SessionCallResult) -> Failure | None:
    """Finishes the calls of a batch, or returns why its attempt has failed."""
    first, case = batch.calls[0], result.WhichOneof("response")
    is_plain = first.kind in ("operation", "batch")
    if case in ("failure", "rejection"):
        failure = failure_of_detail(getattr(result, case))
        if batch.is_shortened and failure.reason == "EINVAL":
            message = "a proxy has delivered the write twice, and its result is lost"
            return Failure("rejected", message, is_unknown=True)
        if case == "failure":
            return failure
        for call in batch.calls:
            call.finish(_error_of(result.rejection) if is_plain else failure.error())
    elif is_plain:
        for call, each in zip(batch.calls, result.batch.results, strict=True):
            call.finish(_error_of(each.failure) if each.HasField("failure") else each)
    elif case == first.kind:
        first.finish(getattr(result, first.kind))
    else:
        raise ValueError(f"the result of a call to {first.kind} is {case}")
    return None


def _error_of(detail: pb.OutcomeDetail) -> AtomicError:
    detail.message = without_position(detail.message)
    return failure_of_detail(detail).error()
